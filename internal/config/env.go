package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sethvargo/go-envconfig"

	"github.com/mpreg/mpreg/internal/config/dotenv"
	"github.com/mpreg/mpreg/internal/nearest"
)

// envPrefix stands before the names of the env tags.
const envPrefix = "MPREG_"

// dotEnv is the file that stands in for variables that are not set.
const dotEnv = ".env"

// clientVariables are the variables that the commands read which call a node.
var clientVariables = []string{envPrefix + "URL", envPrefix + "TOKEN", envPrefix + "CA", envPrefix + "CONTEXT", envPrefix + "CONTEXT_FILE"}

// FromEnv is documented at mpreg.ConfigFromEnv.
func FromEnv() (Config, error) {
	env, err := readEnvironment()
	if err != nil {
		return Config{}, err
	}
	cfg, err := configFrom(env)
	if err != nil {
		return Config{}, err
	}
	for _, name := range variables() {
		if err := env.unreadable(name, dotenv.Demanded); err != nil {
			return Config{}, err
		}
	}
	noticed.set(env.useless())
	return cfg, nil
}

// LookupEnv is documented at mpreg.LookupEnv.
func LookupEnv(name string) (value string, ok bool, err error) {
	if value, ok = os.LookupEnv(name); ok {
		return value, true, nil
	}
	env, err := readEnvironment()
	if err != nil {
		return "", false, err
	}
	if err := env.unreadable(name, dotenv.Unset); err != nil {
		return "", true, err
	}
	if value, ok = env.Lookup(name); ok {
		return value, true, nil
	}
	for _, other := range env.unknown() {
		if nearest.Name(other, known()) == name {
			return "", false, fmt.Errorf("mpreg: %s", misspelt(other))
		}
	}
	return "", false, nil
}

// noticed has what the last ConfigFromEnv found to have no effect, until a node logs it
// with its own logger. Config has no place for it: a field more would be one more setting.
var noticed notices

type notices struct {
	mu   sync.Mutex
	list []string
}

func (n *notices) set(list []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = list
}

func (n *notices) take() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	list := n.list
	n.list = nil
	return list
}

// environment has the variables of the process and of the file .env.
type environment struct{ file *dotenv.File }

// readEnvironment reads the file .env, if there is one. A directory of this name is a
// virtual environment of Python. Errors quote nothing of the file, which may have
// passwords of other programs.
func readEnvironment() (environment, error) {
	none := environment{new(dotenv.File)}
	if info, err := os.Stat(dotEnv); errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() {
		return none, nil
	}
	text, err := os.ReadFile(dotEnv)
	if err != nil {
		return none, fmt.Errorf("mpreg: reading %s: %w", dotEnv, err)
	}
	file, err := dotenv.Parse(text, lookupSet)
	if err != nil {
		return none, fmt.Errorf("mpreg: reading %s: %w", dotEnv, err)
	}
	return environment{file}, nil
}

// Lookup implements envconfig.Lookuper.
func (e environment) Lookup(name string) (string, bool) {
	if value, ok := lookupSet(name); ok {
		return value, true
	}
	value, ok := e.file.Values[name]
	return value, ok && !linked(name, value)
}

// lookupSet returns a variable of the process, unless Kubernetes has set it.
func lookupSet(name string) (string, bool) {
	value, ok := os.LookupEnv(name)
	return value, ok && !linked(name, value)
}

var (
	linkName  = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$`)
	linkValue = regexp.MustCompile(`^(tcp|udp|sctp)://`)
)

// linked reports whether Kubernetes has set a variable for a service whose name begins
// with mpreg. MPREG_PORT is tcp://10.96.12.7:6747 then, which is no port to listen on.
func linked(name, value string) bool {
	return linkName.MatchString(name) || strings.HasSuffix(name, "PORT") && linkValue.MatchString(value)
}

// mentioned is a variable of mpreg in a line that can't be read, but not a reference to it.
var mentioned = regexp.MustCompile(`(?:^|[^$\w{])(` + envPrefix + `\w+)`)

// unreadable returns an error if the variable would come from a line of the file .env
// that can't be read, or that has a note of at least this kind.
func (e environment) unreadable(name string, kind dotenv.Kind) error {
	if isSet(name) {
		return nil
	}
	for _, fault := range e.file.Faults {
		if strings.HasPrefix(fault.Source, "//") { // meant as a comment
			continue
		}
		for _, match := range mentioned.FindAllStringSubmatch(fault.Source, -1) {
			if match[1] == name {
				return fmt.Errorf("mpreg: %s: line %d of %s %s", name, fault.Line, dotEnv, fault.Text)
			}
		}
	}
	for _, note := range e.file.Notes {
		if note.Name == name && note.Kind >= kind {
			return fmt.Errorf("mpreg: %s: line %d of %s %s", name, note.Line, dotEnv, note.Text)
		}
	}
	return nil
}

func isSet(name string) bool {
	_, ok := lookupSet(name)
	return ok
}

// variableSupervised tells a process that a node has started it; see [Server.Supervise].
const variableSupervised = envPrefix + "SUPERVISED"

// variableAccess names the file of the package access. Only a program that uses that package reads it.
const variableAccess = envPrefix + "ACCESS"

// unguarded is logged by a node that does not follow an access file, although there is one.
const unguarded = variableAccess + " has no effect in this program, and callers may do everything: use the package access"

// known returns the names of all variables that mpreg reads.
func known() []string {
	return slices.Concat(variables(), clientVariables, []string{variableAccess, variableSupervised})
}

// unknown returns the variables that are named as if they were for mpreg, but are not.
func (e environment) unknown() []string {
	values := maps.Clone(e.file.Values)
	if values == nil {
		values = make(map[string]string)
	}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" {
			name = strings.ToUpper(name) // as it is looked up there
		}
		values[name] = value
	}
	maps.DeleteFunc(values, func(name, value string) bool {
		return !strings.HasPrefix(strings.ToUpper(name), envPrefix) || slices.Contains(known(), name) || linked(name, value)
	})
	return slices.Sorted(maps.Keys(values))
}

func misspelt(name string) string {
	text := "the variable " + name + " has no effect: there is none of this name"
	if other := nearest.Name(name, known()); other != "" {
		text += "; is " + other + " meant?"
	}
	return text
}

// useless says which variables have no effect, or not the one that they seem to have.
func (e environment) useless() []string {
	var list []string
	for _, name := range e.unknown() {
		list = append(list, misspelt(name))
	}
	if file, _ := e.Lookup(variableAccess); file != "" {
		list = append(list, unguarded)
	}
	for _, note := range e.file.Notes {
		if slices.Contains(known(), note.Name) && !isSet(note.Name) {
			list = append(list, fmt.Sprintf("%s: line %d of %s %s", note.Name, note.Line, dotEnv, note.Text))
		}
	}
	const most = 3 // a key without quotes has many lines
	for i, fault := range e.file.Faults {
		if i == most {
			last := e.file.Faults[len(e.file.Faults)-1]
			list = append(list, fmt.Sprintf("%d more lines of %s are ignored, from line %d to line %d", len(e.file.Faults)-most, dotEnv, fault.Line, last.Line))
			break
		}
		list = append(list, fmt.Sprintf("line %d of %s %s, and is ignored", fault.Line, dotEnv, fault.Text))
	}
	return list
}

func configFrom(lookuper envconfig.Lookuper) (Config, error) {
	cfg := Config{Port: DefaultPort}
	err := envconfig.ProcessWith(context.Background(), &envconfig.Config{
		Target:           &cfg,
		Lookuper:         envconfig.PrefixLookuper(envPrefix, lookuper),
		DefaultOverwrite: true,
		Mutators:         []envconfig.Mutator{envconfig.MutatorFunc(plainly)},
	})
	if err != nil {
		return Config{}, fmt.Errorf("mpreg: %w", nameVariable(err))
	}
	cfg = cfg.normalized()
	if err := cfg.validate(); err != nil {
		return Config{}, err
	}
	return cfg, nil
}

// nameVariable puts the name of the variable, which an operator has typed, in the place
// where the library has the name of the field.
func nameVariable(err error) error {
	field, rest, ok := strings.Cut(err.Error(), ":")
	if !ok {
		return err
	}
	if name := EnvVar(field); name != "" {
		return fmt.Errorf("%s:%s", name, rest)
	}
	return err
}

// EnvVar returns the name of the environment variable of a field of Config.
func EnvVar(field string) string {
	f, ok := reflect.TypeFor[Config]().FieldByName(field)
	if !ok {
		return ""
	}
	return envPrefix + f.Tag.Get("env")
}

// variables returns the names of the environment variables of Config.
func variables() []string {
	var names []string
	for f := range reflect.TypeFor[Config]().Fields() {
		names = append(names, envPrefix+f.Tag.Get("env"))
	}
	return names
}

// plainly returns the text of a variable in the form that the library reads. The library
// itself has fewer forms, and passes on the errors of strconv. key is the name in the env
// tag.
func plainly(_ context.Context, key, name, _, text string) (plain string, stop bool, err error) {
	var kind reflect.Type
	for f := range reflect.TypeFor[Config]().Fields() {
		if f.Tag.Get("env") == key {
			kind = f.Type
		}
	}
	if kind.Kind() == reflect.String {
		return text, false, nil
	}
	raw := text
	text = unquoted(strings.TrimSpace(text))
	if text == "" {
		return "", false, nil
	}
	switch {
	case kind.Kind() == reflect.Slice:
		text = strings.TrimSpace(strings.TrimSuffix(strings.TrimPrefix(text, ","), ","))
	case kind.Kind() == reflect.Bool:
		text, err = plainBool(text)
	case kind == reflect.TypeFor[time.Duration]():
		text, err = plainDuration(text)
	default:
		text, err = plainNumber(text, kind, strings.HasSuffix(name, "_BYTES"))
	}
	if err != nil && strings.Contains(raw, " #") {
		err = fmt.Errorf("%w; %s", err, commentKept)
	}
	return text, false, err
}

// commentKept says why a value has a comment in it: docker run --env-file keeps them.
const commentKept = "remove the comment, which is a part of the value here"

// unquoted returns a text without quotes around it: docker run --env-file keeps them.
func unquoted(text string) string {
	for _, quote := range []string{`"`, `'`} {
		if strings.Count(text, quote) == 2 && strings.HasPrefix(text, quote) && strings.HasSuffix(text, quote) {
			return strings.TrimSpace(strings.Trim(text, quote))
		}
	}
	return text
}

func plainBool(text string) (string, error) {
	switch strings.ToLower(text) {
	case "1", "t", "true", "y", "yes", "on":
		return "true", nil
	case "0", "f", "false", "n", "no", "off":
		return "false", nil
	}
	return "", fmt.Errorf("%q is neither true nor false", text)
}

// isEndless reports whether a text says that there is no limit.
func isEndless(text string) bool {
	word := strings.ToLower(strings.TrimLeft(text, "+-"))
	return slices.Contains([]string{"inf", "infinity", "infinite", "unlimited", "never", "forever", "none"}, word)
}

func plainDuration(text string) (string, error) {
	joined := strings.Join(strings.Fields(text), "") // 1m 30s
	if _, err := time.ParseDuration(joined); err == nil {
		return joined, nil
	}
	if isEndless(text) {
		return "", fmt.Errorf("%q is no time: write -1s for no limit", text)
	}
	if f, err := strconv.ParseFloat(joined, 64); err == nil && !math.IsNaN(f) {
		return "", fmt.Errorf("%q has a missing unit: write %ss for seconds, or %sms for milliseconds", text, joined, joined)
	}
	return "", fmt.Errorf("%q is no time: it looks like 1m30s, 10s or 250ms", text)
}

var (
	// digits are a decimal number, which may begin with zeros.
	digits = regexp.MustCompile(`^([-+]?)[0_]*(\d[\d_]*)$`)

	// thousands is a number that has a point before its last three digits. In many
	// countries 1.000 is a thousand.
	thousands = regexp.MustCompile(`^([-+]?\d+)\.(\d{3})( ?[kKmMgGtTbB][iIbB]*)?$`)

	// sized is a number of bytes with a unit.
	sized = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?:([kKmMgGtT])([iI]?))?[bB]?$`)
)

// plainNumber reads a whole number. size says that it counts bytes, and may have a
// unit.
func plainNumber(text string, kind reflect.Type, size bool) (string, error) {
	plain := digits.ReplaceAllString(text, "$1$2")
	if n, err := strconv.ParseInt(plain, 0, kind.Bits()); err == nil { // it may be hexadecimal
		return strconv.FormatInt(n, 10), nil
	} else if errors.Is(err, strconv.ErrRange) {
		return "", fmt.Errorf("%q is out of range: the largest number is %d", text, int64(math.MaxInt64)>>(64-kind.Bits()))
	}
	if match := thousands.FindStringSubmatch(text); match != nil {
		small, large := strings.TrimSuffix(match[1]+"."+match[2], ".000"), match[1]+match[2]
		return "", fmt.Errorf("%q can mean %s or %s: write it without the point, such as %s%s", text, small, large, large, match[3])
	}
	number, unit := text, 1.0
	if match := sized.FindStringSubmatch(text); size && match != nil {
		power := float64(strings.Index("kmgt", strings.ToLower(match[2])) + 1)
		number, unit = match[1], math.Pow(1024, power)
		if match[2] == "" {
			unit = 1
		} else if match[3] == "" {
			return "", fmt.Errorf("%q can mean powers of 1000 or of 1024: write %s%siB for %s bytes, or the number of bytes",
				text, number, strings.ToUpper(match[2]), wholeNumber(number, unit, 64))
		}
	}
	if plain := wholeNumber(number, unit, kind.Bits()); plain != "" {
		return plain, nil
	}
	if isEndless(text) {
		return "", fmt.Errorf("%q is no whole number: write -1 for no limit", text)
	}
	if size {
		return "", fmt.Errorf("%q is no number of bytes: it looks like 67108864 or 64MiB", text)
	}
	return "", fmt.Errorf("%q is no whole number: it looks like %d", text, DefaultPort)
}

// wholeNumber returns the product of a decimal number, such as 6.7108864e+07, and a
// unit. It is empty if that is no whole number of so many bits.
func wholeNumber(text string, unit float64, bits int) string {
	f, err := strconv.ParseFloat(text, 64)
	if f *= unit; err != nil || f != math.Trunc(f) || math.Abs(f) >= math.Pow(2, float64(bits-1)) {
		return ""
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

// WorkerEnv returns the environment of a supervised worker: env plus what it needs to connect. A nil
// env stands for that of this process, without the node's settings and secrets.
func WorkerEnv(env []string, url, token, clusterID string) []string {
	if env == nil {
		env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, envPrefix) })
	}
	return append(env, envPrefix+"URL="+url, envPrefix+"TOKEN="+token, envPrefix+"CLUSTER_ID="+clusterID, variableSupervised+"=1")
}
