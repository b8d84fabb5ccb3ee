package config

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// normalizeValue rewrites a variable's value for envconfig, which accepts fewer formats and returns
// raw strconv errors. key is the name in the env tag.
func normalizeValue(_ context.Context, key, name, _, text string) (plain string, stop bool, err error) {
	var typ reflect.Type
	for f := range reflect.TypeFor[Config]().Fields() {
		if f.Tag.Get("env") == key {
			typ = f.Type
		}
	}
	if typ.Kind() == reflect.String {
		return text, false, nil
	}
	raw := text
	text = unquote(strings.TrimSpace(text))
	if text == "" {
		return "", false, nil
	}
	switch {
	case typ.Kind() == reflect.Slice:
		text = strings.TrimSpace(strings.TrimSuffix(strings.TrimPrefix(text, ","), ","))
	case typ.Kind() == reflect.Bool:
		text, err = normalizeBool(text)
	case typ == reflect.TypeFor[time.Duration]():
		text, err = normalizeDuration(text)
	case key == "PORT" && isUnlimited(text): // normalizeInt would suggest -1, which is not a port
		text, err = "", fmt.Errorf("invalid port %q: must be between 0 and 65535", text)
	default:
		text, err = normalizeInt(text, typ, strings.HasSuffix(name, "_BYTES"))
	}
	if err != nil && strings.Contains(raw, " #") {
		err = fmt.Errorf("%w; %s", err, commentHint)
	}
	return text, false, err
}

// commentHint is for values that include a comment, which docker run --env-file does not strip.
const commentHint = "remove the trailing comment, which was read as part of the value"

// unquote removes surrounding quotes, which docker run --env-file does not strip.
func unquote(text string) string {
	for _, quote := range []string{`"`, `'`} {
		if strings.Count(text, quote) == 2 && strings.HasPrefix(text, quote) && strings.HasSuffix(text, quote) {
			return strings.TrimSpace(strings.Trim(text, quote))
		}
	}
	return text
}

func normalizeBool(text string) (string, error) {
	switch strings.ToLower(text) {
	case "1", "t", "true", "y", "yes", "on":
		return "true", nil
	case "0", "f", "false", "n", "no", "off":
		return "false", nil
	}
	return "", fmt.Errorf("invalid boolean %q: use true or false", text)
}

// isUnlimited reports whether text is a common way to write "no limit".
func isUnlimited(text string) bool {
	word := strings.ToLower(strings.TrimLeft(text, "+-"))
	return slices.Contains([]string{"inf", "infinity", "infinite", "unlimited", "never", "forever", "none"}, word)
}

func normalizeDuration(text string) (string, error) {
	joined := strings.Join(strings.Fields(text), "") // 1m 30s
	if _, err := time.ParseDuration(joined); err == nil {
		return joined, nil
	}
	if isUnlimited(text) {
		return "", fmt.Errorf("invalid duration %q: use -1s for no limit", text)
	}
	if f, err := strconv.ParseFloat(joined, 64); err == nil && !math.IsNaN(f) {
		return "", fmt.Errorf("invalid duration %q: missing unit; use %ss for seconds or %sms for milliseconds", text, joined, joined)
	}
	return "", fmt.Errorf("invalid duration %q: use a value such as 1m30s, 10s or 250ms", text)
}

var (
	// digits matches a decimal integer with optional leading zeros.
	digits = regexp.MustCompile(`^([-+]?)[0_]*(\d[\d_]*)$`)

	// thousands matches an ambiguous number such as 1.000, which is a thousand in many locales.
	thousands = regexp.MustCompile(`^([-+]?\d+)\.(\d{3})( ?[kKmMgGtTbB][iIbB]*)?$`)

	// quantity matches the units of Kubernetes, in which a dot always begins a fraction.
	quantity = regexp.MustCompile(`\d[KMGT]i$`)

	// byteSize matches a number of bytes with an optional unit.
	byteSize = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?:([kKmMgGtT])([iI]?))?[bB]?$`)
)

// normalizeInt parses an integer and returns it in decimal. If size is set, it may have a byte
// unit.
func normalizeInt(text string, typ reflect.Type, size bool) (string, error) {
	plain := digits.ReplaceAllString(text, "$1$2")
	if n, err := strconv.ParseInt(plain, 0, typ.Bits()); err == nil { // it may be hexadecimal
		return strconv.FormatInt(n, 10), nil
	} else if errors.Is(err, strconv.ErrRange) {
		return "", fmt.Errorf("%q is out of range (maximum %d)", text, int64(math.MaxInt64)>>(64-typ.Bits()))
	}
	if match := thousands.FindStringSubmatch(text); match != nil && !quantity.MatchString(text) {
		small, large := strings.TrimSuffix(match[1]+"."+match[2], ".000"), match[1]+match[2]
		return "", fmt.Errorf("ambiguous number %q (%s or %s): omit the separator, as in %s%s", text, small, large, large, match[3])
	}
	number, unit := text, 1.0
	if match := byteSize.FindStringSubmatch(text); size && match != nil {
		power := float64(strings.Index("kmgt", strings.ToLower(match[2])) + 1)
		number, unit = match[1], math.Pow(1024, power)
		if match[2] == "" {
			unit = 1
		} else if match[3] == "" {
			return "", fmt.Errorf("ambiguous size %q (powers of 1000 or 1024): use %s%siB for %s bytes, or a plain byte count",
				text, number, strings.ToUpper(match[2]), scaledInt(number, unit, 64))
		}
	}
	if plain := scaledInt(number, unit, typ.Bits()); plain != "" {
		return plain, nil
	}
	if isUnlimited(text) {
		return "", fmt.Errorf("invalid integer %q: use -1 for no limit", text)
	}
	if size {
		return "", fmt.Errorf("invalid size %q: use a value such as 67108864 or 64MiB", text)
	}
	return "", fmt.Errorf("invalid integer %q: use a value such as %d", text, DefaultPort)
}

// scaledInt multiplies a number such as 6.7108864e+07 by unit. It returns "" unless the product is
// an integer of the given bit size. A fraction of a unit above 1 is rounded up, as in Kubernetes.
func scaledInt(text string, unit float64, bits int) string {
	f, err := strconv.ParseFloat(text, 64)
	if unit > 1 {
		f = math.Ceil(f * unit)
	}
	if err != nil || f != math.Trunc(f) || math.Abs(f) >= math.Pow(2, float64(bits-1)) {
		return ""
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}
