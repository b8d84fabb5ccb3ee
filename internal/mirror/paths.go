package mirror

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/marshaler"
)

// Users know the keys and the type names of an original, and not those of its mirror. This file translates between them.

// Mirror returns the type in which a value is sent.
func (p *Plan) Mirror() reflect.Type { return p.mirror }

// unknownPart is the plan of a part whose type only a value can tell.
var unknownPart = &Plan{original: reflect.TypeFor[any](), mirror: reflect.TypeFor[any](), form: anyForm}

// At returns the plan of the part at path, or nil if there is none, and the path of that part in the mirror. path may have the keys
// of the mirror or those of the public JSON.
func (p *Plan) At(path []string) (part *Plan, inMirror []string) {
	for len(path) > 0 {
		keys := path[:1]
		switch p.form {
		case scalarForm, binaryForm:
			return nil, nil
		case encodedForm, anyForm:
			p = unknownPart
		case pointerForm:
			p = p.elem
			continue
		case boxedForm:
			p, inMirror = p.elem, append(inMirror, boxKey)
			if path[0] == boxKey {
				path = path[1:]
			}
			continue
		case structForm:
			if p, keys = p.fieldAt(path[0]); p == nil {
				return nil, nil
			}
		default:
			p = p.elem
		}
		inMirror, path = append(inMirror, keys...), path[1:]
	}
	return p, inMirror
}

const boxKey = "value"

// fieldWithKey returns the field that has a key in the mirror, or nil.
func (p *Plan) fieldWithKey(key string) *field {
	for i := range p.fields {
		if p.fields[i].key == key {
			return &p.fields[i]
		}
	}
	return nil
}

// fieldAt is [Plan.At] for one key of a struct.
func (p *Plan) fieldAt(key string) (part *Plan, inMirror []string) {
	if f := p.fieldWithKey(key); f != nil {
		return f.plan, []string{key}
	}
	public := codec.Fields(p.original)
	found := slices.IndexFunc(public, func(f codec.Field) bool { return f.Key == key })
	if found < 0 {
		return nil, nil
	}
	for _, index := range public[found].Index { // an embedded struct is an ordinary field of the mirror
		if p.form == pointerForm {
			p = p.elem
		}
		i := slices.IndexFunc(p.fields, func(f field) bool { return f.index == index })
		if i < 0 {
			return nil, nil
		}
		p, inMirror = p.fields[i].plan, append(inMirror, p.fields[i].key)
	}
	return p, inMirror
}

// originalNames maps the name of each mirror type that has a plan to that of its original.
var originalNames sync.Map

// publish tells [OwnNames] and the codecs about the mirror type of a complete plan.
func (p *Plan) publish() {
	if p.mirror.Name() != "" {
		originalNames.Store(p.mirror.String(), p.original.String())
	}
	embedded := make(map[string]string)
	if p.form == structForm {
		for _, f := range codec.Fields(p.original) {
			if _, path := p.fieldAt(f.Key); len(path) > 1 {
				embedded[strings.ToLower(f.Key)] = path[0]
			}
		}
	}
	if p.form == boxedForm || len(embedded) > 0 || Origin(p.mirror) != "" { // other functions may use any other struct
		isUnrelated := p.form == boxedForm || marshaler.Of(p.original).Encode != marshaler.None
		mirrorhook.Declare(p.mirror, &mirrorhook.Mirror{Embedded: embedded, Unrelated: isUnrelated})
	}
}

var mirrorName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\pL[\pL\d_]*\.[\pL\d_]+Mirror[\d_]*`) })

// OwnNames returns text with the names of mirror types replaced by those of their originals.
func OwnNames(text string) string {
	return mirrorName().ReplaceAllStringFunc(text, func(name string) string {
		stored, _ := originalNames.Load(name)
		if original, ok := stored.(string); ok {
			return original
		}
		return name
	})
}
