package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sethvargo/go-envconfig"

	"github.com/mpreg/mpreg/internal/config/dotenv"
	"github.com/mpreg/mpreg/internal/nearest"
)

// envPrefix precedes the names in Config's env tags.
const envPrefix = "MPREG_"

// dotEnv is the file that supplies variables missing from the process environment.
const dotEnv = ".env"

// clientVariables are read by the client commands of the CLI.
var clientVariables = []string{
	envPrefix + "URL", envPrefix + "TOKEN", envPrefix + "CA", envPrefix + "CONTEXT", envPrefix + "CONTEXT_FILE",
}

// variableSupervised tells a process that a node started it; see mpreg.Server.Supervise.
const variableSupervised = envPrefix + "SUPERVISED"

// variableAccess names the access file, which only programs that use package access read.
const variableAccess = envPrefix + "ACCESS"

// securityVariables decide whom a node serves, whom it trusts and where credentials are sent. A node does not start if
// one of them is in doubt, whereas it can do without, for example, a part of its name.
var securityVariables = []string{
	envPrefix + "TOKEN_FILE", envPrefix + "TOKEN", variableAccess, envPrefix + "STRICT_SECURITY", envPrefix + "INSECURE",
	envPrefix + "TLS_CERT", envPrefix + "TLS_KEY", envPrefix + "TLS_CA", envPrefix + "TLS_CLIENT_CA", envPrefix + "TLS_SERVER_NAME",
	envPrefix + "ALLOWED_ORIGINS", envPrefix + "CLUSTER_ID", envPrefix + "PEERS", envPrefix + "ADVERTISED_URLS",
}

// FromEnv implements mpreg.ConfigFromEnv.
func FromEnv() (Config, error) {
	env, err := readEnvironment()
	if err != nil {
		return Config{}, err
	}
	for _, name := range slices.Concat(configVariables(), securityVariables) {
		if err := env.checkVariable(name, dotenv.Required); err != nil {
			return Config{}, err
		}
	}
	cfg, err := configFrom(env)
	if err != nil {
		return Config{}, err
	}
	envWarnings.Store(new(env.lint()))
	return cfg, nil
}

// LookupEnv implements mpreg.LookupEnv.
func LookupEnv(name string) (value string, ok bool, err error) {
	if value, ok = os.LookupEnv(name); ok {
		return value, true, nil
	}
	env, err := readEnvironment()
	if err != nil {
		return "", false, err
	}
	if err := env.checkLines(name, dotenv.Ignored); err != nil {
		return "", true, err
	}
	if value, ok = env.Lookup(name); ok {
		return value, true, nil
	}
	for _, other := range env.unknown() {
		if nearest.Name(other, knownVariables()) == name {
			return "", false, fmt.Errorf("mpreg: %s", describeUnknown(other))
		}
	}
	return "", false, nil
}

// EnvVar returns the environment variable of a Config field, or "" if there is no such field.
func EnvVar(field string) string {
	f, ok := reflect.TypeFor[Config]().FieldByName(field)
	if !ok {
		return ""
	}
	return envPrefix + f.Tag.Get("env")
}

// envWarnings holds the warnings of the last FromEnv until a node logs them with its own logger.
// They cannot be a field of Config, where they would look like a setting.
var envWarnings atomic.Pointer[[]string]

// environment combines the process environment with .env.
type environment struct{ file *dotenv.File }

// readEnvironment reads .env, if it exists. A directory of that name is a Python virtual
// environment and is ignored. Errors never quote the file, which may hold secrets.
func readEnvironment() (environment, error) {
	none := environment{new(dotenv.File)}
	if info, err := os.Stat(dotEnv); errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() {
		return none, nil
	}
	text, err := os.ReadFile(dotEnv)
	if err != nil {
		return none, fmt.Errorf("mpreg: reading %s: %w", dotEnv, err)
	}
	return environment{dotenv.Parse(text, lookupReference)}, nil
}

// Lookup implements envconfig.Lookuper.
func (e environment) Lookup(name string) (string, bool) {
	if value, ok := lookupProcess(name); ok {
		return value, true
	}
	value, ok := e.file.Values[name]
	return value, ok && !isServiceLink(name, value)
}

// lookupProcess is like os.LookupEnv, but ignores Kubernetes service links.
func lookupProcess(name string) (string, bool) {
	value, ok := os.LookupEnv(name)
	return value, ok && !isServiceLink(name, value)
}

// lookupReference is like lookupProcess, but lets a file refer to the address of a service, as in ${SEED_SERVICE_HOST}.
func lookupReference(name string) (string, bool) {
	if serviceLinkName.MatchString(name) {
		return os.LookupEnv(name)
	}
	return lookupProcess(name)
}

var (
	serviceLinkName  = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$`)
	serviceLinkValue = regexp.MustCompile(`^(tcp|udp|sctp)://`)
)

// isServiceLink reports whether Kubernetes injected a variable for a service. A service named mpreg
// sets MPREG_PORT to a value like tcp://10.96.12.7:6747, which is not a listen port.
func isServiceLink(name, value string) bool {
	return serviceLinkName.MatchString(name) || strings.HasSuffix(name, "PORT") && serviceLinkValue.MatchString(value)
}

// mpregVariable matches the name of an mpreg variable, but not a $reference to it.
var mpregVariable = regexp.MustCompile(`(?:^|[^$\w{])(` + envPrefix + `\w+)`)

// checkVariable is checkLines for a setting of a node. For a security setting, any line that leaves it in doubt is an error.
func (e environment) checkVariable(name string, kind dotenv.Kind) error {
	if slices.Contains(securityVariables, name) {
		kind = dotenv.Bare
	}
	return e.checkLines(name, kind)
}

// checkLines returns an error if the variable would come from a line of .env that is invalid or
// has a note at least as severe as kind.
func (e environment) checkLines(name string, kind dotenv.Kind) error {
	if isSet(name) {
		return nil
	}
	if e.file.Err != nil {
		return fmt.Errorf("mpreg: reading %s: %w", dotEnv, e.file.Err)
	}
	for _, invalid := range e.file.Invalid {
		if strings.HasPrefix(invalid.Source, "//") { // meant as a comment
			continue
		}
		for _, match := range mpregVariable.FindAllStringSubmatch(invalid.Source, -1) {
			if match[1] == name {
				return fmt.Errorf("mpreg: %s: line %d of %s %s", name, invalid.Line, dotEnv, invalid.Text)
			}
		}
	}
	for _, note := range e.file.Notes {
		if note.Name == name && note.Kind >= kind && e.applies(note) {
			return fmt.Errorf("mpreg: %s: line %d of %s %s", name, note.Line, dotEnv, note.Text)
		}
	}
	return nil
}

// applies reports false for a note that another line has made irrelevant, or that is about another program's line.
func (e environment) applies(note dotenv.Note) bool {
	if note.Kind == dotenv.Bare || note.Kind == dotenv.Ignored {
		_, assigned := e.file.Values[note.Name]
		return !assigned && strings.HasPrefix(note.Name, envPrefix)
	}
	return note.Line >= e.file.Lines[note.Name]
}

func isSet(name string) bool {
	_, ok := lookupProcess(name)
	return ok
}

// knownVariables returns the names of all variables that mpreg reads.
func knownVariables() []string {
	return slices.Concat(configVariables(), clientVariables, []string{variableAccess, variableSupervised})
}

// unknown returns the variables that have mpreg's prefix but no meaning.
func (e environment) unknown() []string {
	values := make(map[string]string)
	maps.Copy(values, e.file.Values)
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" {
			name = strings.ToUpper(name) // names are case-insensitive
		}
		values[name] = value
	}
	maps.DeleteFunc(values, func(name, value string) bool {
		return !strings.HasPrefix(strings.ToUpper(name), envPrefix) || slices.Contains(knownVariables(), name) || isServiceLink(name, value)
	})
	return slices.Sorted(maps.Keys(values))
}

func describeUnknown(name string) string {
	text := "unknown environment variable " + name
	switch name { // guesses that are not misspellings
	case "MPREG_LOC", "MPREG_LOCS", "MPREG_LABELS":
		return text + "; did you mean " + EnvVar("Resources") + "?"
	case "MPREG_LOG_LEVEL":
		return text + "; use mpreg serve --log-level or, in Go, mpreg.WithLogger"
	}
	if other := nearest.Name(name, knownVariables()); other != "" {
		text += "; did you mean " + other + "?"
	}
	return text
}

// lint returns warnings about variables that have no effect or a surprising one.
func (e environment) lint() []string {
	var list []string
	for _, name := range e.unknown() {
		list = append(list, describeUnknown(name))
	}
	for _, note := range e.file.Notes {
		if slices.Contains(knownVariables(), note.Name) && !isSet(note.Name) {
			list = append(list, fmt.Sprintf("%s: line %d of %s %s", note.Name, note.Line, dotEnv, note.Text))
		}
	}
	const maxReported = 3 // an unquoted PEM key yields many invalid lines
	for i, invalid := range e.file.Invalid {
		if i == maxReported {
			last := e.file.Invalid[len(e.file.Invalid)-1]
			list = append(list, fmt.Sprintf("ignoring %d more invalid lines of %s (lines %d to %d)",
				len(e.file.Invalid)-maxReported, dotEnv, invalid.Line, last.Line))
			break
		}
		list = append(list, fmt.Sprintf("line %d of %s %s; ignoring it", invalid.Line, dotEnv, invalid.Text))
	}
	return list
}

func configFrom(lookuper envconfig.Lookuper) (Config, error) {
	cfg := Config{Port: DefaultPort}
	err := envconfig.ProcessWith(context.Background(), &envconfig.Config{
		Target:           &cfg,
		Lookuper:         envconfig.PrefixLookuper(envPrefix, lookuper),
		DefaultOverwrite: true,
		Mutators:         []envconfig.Mutator{envconfig.MutatorFunc(normalizeValue)},
	})
	if err != nil {
		return Config{}, fmt.Errorf("mpreg: %w", withVariableName(err))
	}
	cfg = cfg.normalized()
	if err := cfg.validate(); err != nil {
		return Config{}, err
	}
	return cfg, nil
}

// withVariableName replaces the field name in an envconfig error with the variable that the
// operator set.
func withVariableName(err error) error {
	field, rest, ok := strings.Cut(err.Error(), ":")
	if !ok {
		return err
	}
	if name := EnvVar(field); name != "" {
		return fmt.Errorf("%s:%s", name, rest)
	}
	return err
}

// configVariables returns the environment variables of all Config fields.
func configVariables() []string {
	var names []string
	for f := range reflect.TypeFor[Config]().Fields() {
		names = append(names, envPrefix+f.Tag.Get("env"))
	}
	return names
}
