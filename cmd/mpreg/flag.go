package main

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

// flagMappers let flags be read as variables are: quotes around a number, a time, a switch, a list
// or a URL mean nothing, because scripts and files of containers often keep them. Nor does a comma
// before the first entry of a list. Quotes around a name are a part of it.
func flagMappers() []kong.Option {
	text := kong.MapperFunc(unshieldedString)
	standard := kong.NewRegistry().RegisterDefaults().RegisterKind(reflect.String, text)
	options := []kong.Option{
		kong.KindMapper(reflect.String, plainFlag{text}),
		kong.KindMapper(reflect.Slice, plainFlag{standard.ForType(reflect.TypeFor[[]string]())}),
		kong.KindMapper(reflect.Bool, plainSwitch{plainFlag{standard.ForType(reflect.TypeFor[bool]())}}),
	}
	for _, t := range []reflect.Type{
		reflect.TypeFor[port](), reflect.TypeFor[*port](), reflect.TypeFor[level](),
		reflect.TypeFor[timeout](), reflect.TypeFor[*timeout](),
	} {
		options = append(options, kong.TypeMapper(t, plainFlag{standard.ForType(t)}))
	}
	return options
}

// plainFlag removes from the value of a flag what means nothing, before another mapper reads it.
type plainFlag struct{ kong.Mapper }

// Decode implements kong.Mapper.
func (m plainFlag) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	token := ctx.Scan.Peek()
	value, isText := token.Value.(string)
	if ctx.Value.Flag == nil || !isText {
		return m.Mapper.Decode(ctx, target)
	}
	isList := target.Kind() == reflect.Slice
	if isList && ctx.Value.Tag.Sep == -1 || target.Kind() == reflect.String && isVerbatim(ctx.Value) {
		return m.Mapper.Decode(ctx, target)
	}
	if trimmed := strings.TrimSpace(value); trimmed != "" && strings.Count(trimmed, trimmed[:1]) == 2 {
		value = withoutQuotes(value)
	}
	if isList {
		value = strings.TrimPrefix(strings.TrimSpace(value), ",")
	}
	ctx.Scan.Pop()
	token.Value = value
	ctx.Scan.PushToken(token)
	return m.Mapper.Decode(ctx, target)
}

// isVerbatim reports whether quotes are a part of a text. They are none of a word from a list, and
// none of the texts that variables have, except for a token.
func isVerbatim(v *kong.Value) bool {
	return v.Enum == "" && (len(v.Tag.Envs) == 0 || v.Name == "token")
}

// plainSwitch is plainFlag for a flag that needs no value.
type plainSwitch struct{ plainFlag }

// IsBool implements kong.BoolMapper.
func (plainSwitch) IsBool() bool { return true }
