package main

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
)

// flagMappers returns the options that make kong read flags as mpreg reads environment variables. Scripts and container
// files often leave quotes around a value, so they are removed from numbers, durations, booleans, lists and URLs. So is a
// comma before the first entry of a list. Free text, such as a name, keeps its quotes.
func flagMappers() []kong.Option {
	text := kong.MapperFunc(unshieldedString)
	standard := kong.NewRegistry().RegisterDefaults().RegisterKind(reflect.String, text)
	options := []kong.Option{
		kong.KindMapper(reflect.String, unquotingMapper{text}),
		kong.KindMapper(reflect.Slice, unquotingMapper{standard.ForType(reflect.TypeFor[[]string]())}),
		kong.KindMapper(reflect.Bool, unquotingBoolMapper{unquotingMapper{standard.ForType(reflect.TypeFor[bool]())}}),
	}
	for _, t := range []reflect.Type{
		reflect.TypeFor[port](), reflect.TypeFor[*port](), reflect.TypeFor[level](),
		reflect.TypeFor[timeout](), reflect.TypeFor[*timeout](),
	} {
		options = append(options, kong.TypeMapper(t, unquotingMapper{standard.ForType(t)}))
	}
	return options
}

// An unquotingMapper removes stray quotes and commas from a flag's value, and then lets the embedded mapper parse it.
type unquotingMapper struct{ kong.Mapper }

// Decode implements kong.Mapper.
func (m unquotingMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	token := ctx.Scan.Peek()
	value, isText := token.Value.(string)
	if ctx.Value.Flag == nil || !isText {
		return m.Mapper.Decode(ctx, target)
	}
	isList := target.Kind() == reflect.Slice
	isUnsplitList := isList && ctx.Value.Tag.Sep == -1 // the tag sep:"none" makes each value one entry
	isFreeText := target.Kind() == reflect.String && keepsQuotes(ctx.Value)
	if isUnsplitList || isFreeText {
		return m.Mapper.Decode(ctx, target)
	}
	// The opening quote must occur exactly twice, or "a","b" would lose its first and last quotes.
	if trimmed := strings.TrimSpace(value); trimmed != "" && strings.Count(trimmed, trimmed[:1]) == 2 {
		value = withoutQuotes(value)
	}
	if isList {
		value = strings.TrimPrefix(strings.TrimSpace(value), ",")
	}
	ctx.Scan.Pop() // replace the token, because the embedded mapper reads it from the scanner
	token.Value = value
	ctx.Scan.PushToken(token)
	return m.Mapper.Decode(ctx, target)
}

// keepsQuotes reports whether quotes are part of the value of a string flag. They are not if the flag is an enum, or has an
// environment variable, whose quotes are removed too. The exception is --token, because a token may contain any character.
func keepsQuotes(v *kong.Value) bool {
	return v.Enum == "" && (len(v.Tag.Envs) == 0 || v.Name == "token")
}

// An unquotingBoolMapper is the unquotingMapper for a boolean flag, which kong must accept without a value.
type unquotingBoolMapper struct{ unquotingMapper }

// IsBool implements kong.BoolMapper.
func (unquotingBoolMapper) IsBool() bool { return true }
