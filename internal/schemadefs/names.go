package schemadefs

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

var word = regexp.MustCompile(`[a-zA-Z0-9]+`)

// Identifier returns a name that OpenAPI and all generators accept, such as ShopPageOrder for shop.Page[Order].
func Identifier(typeName string) string {
	var name strings.Builder
	for _, w := range word.FindAllString(typeName, -1) {
		name.WriteString(strings.ToUpper(w[:1]) + w[1:])
	}
	if name.Len() == 0 || name.String()[0] <= '9' {
		return Identifier("Object" + name.String())
	}
	return name.String()
}

// folded is equal for names that a generator may confuse.
func folded(name string) string { return strings.ToLower(Identifier(name)) }

// nameAll returns a distinct name for each struct: that of its type, with "Input" if the type has another form in
// results. Types that share a name all get their package, so that none can take over the name of another.
func nameAll(structs []*part, reserved []string) []string {
	bare := func(p *part) string { return p.typeName[strings.LastIndexByte(p.typeName, '.')+1:] }
	owners := make(map[string]string) // the only type with a name, or else "?"
	isResult := make(map[string]bool)
	for _, p := range structs {
		if key := folded(bare(p)); cmp.Or(owners[key], p.typeName) == p.typeName {
			owners[key] = p.typeName
		} else {
			owners[key] = "?"
		}
		isResult[p.typeName] = isResult[p.typeName] || !p.input
	}
	taken := make(map[string]bool)
	for _, name := range reserved {
		owners[folded(name)], taken[folded(name)] = "?", true
	}
	names := make([]string, len(structs))
	for i, p := range structs {
		suffix := ""
		if p.input && isResult[p.typeName] {
			suffix = "Input"
		}
		base := Identifier(bare(p)) + suffix
		if owners[folded(bare(p))] != p.typeName || cmp.Or(owners[folded(base)], p.typeName) != p.typeName {
			base = Identifier(p.typeName) + suffix
		}
		names[i] = base
		for n := 2; taken[strings.ToLower(names[i])]; n++ {
			names[i] = base + strconv.Itoa(n)
		}
		taken[strings.ToLower(names[i])] = true
	}
	return names
}
