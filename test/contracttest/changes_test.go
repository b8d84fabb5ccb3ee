package contracttest

// A change turns the old release of a service into the new one.
type change struct {
	name string

	// source has the types and methods of the old release, and call is the body of a function that calls them through s. In
	// both, # stands for a suffix that keeps the names of the changes apart, and ' for a backquote.
	source, call string
	edits        []string // pairs of old and new text

	want   string // the value of call
	report string // a part of what the contract test says; empty if it passes

	// harmless says why calls may give the right value although the change is reported.
	harmless string
	// onlyGenerated is set if the change concerns what only generated code declares.
	onlyGenerated bool
}

const (
	cart = `type Cart# struct { Cents int 'json:"cents"'; Discount int 'json:"discount,omitempty"' }
func (impl) F#(ctx context.Context, cart Cart#) (int, error) { return cart.Cents - cart.Discount, nil }`
	cartCall = `return s.F#(ctx, Cart#{Cents: 100, Discount: 10})`

	quote = `type Quote# struct { Net int; Tax int }
func (impl) F#(ctx context.Context) (Quote#, error) { return Quote#{Net: 100, Tax: 19}, nil }`
	quoteCall = `q, err := s.F#(ctx); return q.Net + q.Tax*1000, err`

	profile = `type Profile# struct { Name string }
var stored# Profile#
func (impl) Get#(ctx context.Context) (Profile#, error) { stored# = Profile#{Name: "a"}; return stored#, nil }
func (impl) F#(ctx context.Context, p Profile#) (bool, error) { return p == stored#, nil }`
	profileCall = `p, err := s.Get#(ctx); if err != nil { return nil, err }; return s.F#(ctx, p)`

	transfer = `func (impl) F#(ctx context.Context, from string, to string) (string, error) { return from + ">" + to, nil }`

	status = `type Status# int
const (Open# Status# = iota; Paid#)
func (impl) F#(ctx context.Context, status Status#) (bool, error) { return status == Paid#, nil }`

	// byName has an enum with text methods.
	byName = `type Status# int
const (Open# Status# = iota; Paid#)
var names# = []string{"Open", "Paid"}
func (s Status#) MarshalText() ([]byte, error) { return []byte(names#[s]), nil }
func (s *Status#) UnmarshalText(text []byte) error {
	if *s = Status#(slices.Index(names#, string(text))); *s < 0 { return fmt.Errorf("no status %s", text) }
	return nil
}
type In# struct { S Status# 'json:"s,omitempty"' }
`
	takesByName = byName + `func (impl) F#(ctx context.Context, in In#) (string, error) { return names#[in.S], nil }`

	tree = `type Tree# struct { Size int; Parts []Tree# }
func (impl) F#(ctx context.Context, tree Tree#) (int, error) { return tree.Parts[0].Parts[0].Size, nil }`
	treeCall = `return s.F#(ctx, Tree#{Parts: []Tree#{{Parts: []Tree#{{Size: 7}}}}})`
)

// takes returns the source of a function that prints its argument.
func takes(typ string) string {
	return `func (impl) F#(ctx context.Context, x ` + typ + `) (string, error) { return fmt.Sprint(x), nil }`
}

// takesField is like takes, for a struct with one field.
func takesField(field string) string {
	return `type In# struct { N ` + field + " }\n" + takes("In#")
}

func gives(typ, value string) string {
	return `func (impl) F#(ctx context.Context) (` + typ + `, error) { return ` + value + `, nil }`
}

const noArguments = `return s.F#(ctx)`

var changes = []change{
	// Renaming.
	{name: "rename a type", source: cart, call: cartCall, edits: []string{"Cart#", "Basket#"}, want: "90"},
	{name: "rename a field but not its key", source: cart, call: cartCall, edits: []string{"Discount", "Rebate"}, want: "90"},
	{
		name: "rename an optional key", source: cart, call: cartCall, edits: []string{`"discount`, `"rebate`}, want: "90",
		report: "args[0].discount: callers send this field, but the function does not have it",
	},
	{
		name: "rename a field of a result", source: quote, call: quoteCall, edits: []string{"Tax", "VAT"}, want: "19100",
		report: "result.Tax: callers expect this field",
	},
	{
		name: "rename a field of a recursive type", source: tree, call: treeCall, edits: []string{"Size", "Bytes"}, want: "7",
		report: "args[0].Size: callers send this field",
	},
	{
		name: "rename a parameter", source: transfer, call: `return s.F#(ctx, "a", "b")`, edits: []string{"from", "payer"}, want: "a>b",
		report: `as the keyword "from"`, harmless: "only calls with keywords fail",
	},
	{
		name: "rename a method", source: gives("int", "1"), call: noArguments, edits: []string{"F#", "G#"}, want: "1",
		report: "no node provides the function",
	},
	{name: "rename a constant", source: status, call: `return s.F#(ctx, Paid#)`, edits: []string{"Paid#", "Settled#"}, want: "true"},
	{
		name: "rename a key only in CBOR", source: cart, call: cartCall, edits: []string{`omitempty"`, `omitempty" cbor:"d"`}, want: "90",
		report:   `args[0].discount: callers that use CBOR know this field as "discount", but the function as "d"`,
		harmless: "generated clients ignore the tag",
	},

	// Reordering.
	{name: "reorder fields", source: quote, call: quoteCall, edits: []string{"Net int; Tax int", "Tax int; Net int"}, want: "19100"},
	{
		name: "reorder the fields of a CBOR array", call: quoteCall, want: "19100",
		source: `type Quote# struct { _ struct{} 'cbor:",toarray"'; Net int; Tax int }` + "\n" + gives("Quote#", "Quote#{Net: 100, Tax: 19}"),
		edits:  []string{"Net int; Tax int", "Tax int; Net int"}, report: `result.Net: callers that use CBOR know this field as "1 of 2"`,
		harmless: "generated clients ignore the tag",
	},
	{
		name: "reorder parameters", source: transfer, call: `return s.F#(ctx, "a", "b")`, want: "a>b",
		edits: []string{"from string, to string", "to string, from string", `"a", "b"`, `"b", "a"`}, report: `as the keyword "from"`,
	},
	{
		name: "insert a constant", source: status, call: `return s.F#(ctx, Paid#)`, edits: []string{"; Paid#", "; Held#; Paid#"}, want: "true",
		report: "the constant Paid", onlyGenerated: true,
	},

	{
		name: "insert a constant and rename its type", source: status, call: `return s.F#(ctx, Paid#)`, want: "true",
		edits: []string{"; Paid#", "; Held#; Paid#", "Status#", "State#"}, report: "the constant Paid", onlyGenerated: true,
	},
	{
		name: "insert a constant and rename the next", source: status, call: `return s.F#(ctx, Paid#)`, want: "true",
		edits: []string{"; Paid#", "; Held#; Settled#", "Paid#", "Settled#"}, report: "no such iota constant", onlyGenerated: true,
	},
	{
		name: "number constants by hand", source: status, call: `return s.F#(ctx, Paid#)`, want: "true",
		edits: []string{"iota; Paid#", "1; Paid# Status# = 2"}, report: "no such iota constant", onlyGenerated: true,
	},
	{
		name: "insert a constant that is sent by name", source: takesByName, call: `return s.F#(ctx, In#{Paid#})`, want: "Paid",
		edits: []string{"; Paid#", "; Held#; Paid#", `"Paid"`, `"Held", "Paid"`},
	},
	{
		name: "replace the zero of an enum that is sent by name", source: takesByName, call: `return s.F#(ctx, In#{Open#})`, want: "Open",
		edits:  []string{"Open# Status# = iota", "Held# Status# = iota; Open#", `"Open"`, `"Held", "Open"`},
		report: "is no longer the zero value", onlyGenerated: true,
	},

	// Retyping.
	{
		name: "take raw JSON for bytes", source: "type In# struct { B []byte }\n" + `func (impl) F#(ctx context.Context, in In#) (string, error) { return string(in.B), nil }`,
		call: `return s.F#(ctx, In#{[]byte("[1]")})`, edits: []string{"B []byte", "B json.RawMessage"}, want: "[1]", report: "callers may send bytes",
	},
	{
		name: "widen the bytes of an array", source: takes("[2]byte"), call: `return s.F#(ctx, [2]byte{1, 2})`, edits: []string{"byte", "int"},
		want: "[1 2]", report: "(bytes in CBOR)",
	},
	{
		name: "make a field with a rule a pointer", call: `return s.F#(ctx, In#{})`, edits: []string{"N int", "N *int"}, want: "true", report: `rule "min=1"`,
		source: `type In# struct { N int 'validate:"omitempty,min=1"' }` + "\n" + `func (impl) F#(ctx context.Context, in In#) (bool, error) { return true, nil }`,
	},
	{
		name: "stop taking a pointer", call: `return s.F#(ctx, nil)`, edits: []string{"*In#", "In#", "ctx, nil", "ctx, In#{}"}, want: "true",
		source: "type In# struct { N int }\n" + `func (impl) F#(ctx context.Context, in *In#) (bool, error) { return true, nil }`,
		report: "callers may send null", harmless: "a plain function takes null for its last struct",
	},
	{name: "widen an argument", source: takes("int32"), call: `return s.F#(ctx, -1<<31)`, edits: []string{"int32", "int64"}, want: "-2147483648"},
	{name: "narrow a result", source: gives("int64", "7"), call: noArguments, edits: []string{"int64", "int32"}, want: "7"},
	{name: "name a string", source: "type ID# string\n" + takes("string"), call: `return s.F#(ctx, "a")`, edits: []string{"x string", "x ID#"}, want: "a"},
	{name: "take a small integer as a float", source: takes("int16"), call: `return s.F#(ctx, 7)`, edits: []string{"int16", "float64"}, want: "7"},
	{
		name: "take a pointer", source: quote + "\n" + `func (impl) G#(ctx context.Context, q Quote#) (int, error) { return q.Tax, nil }`,
		call: `return s.G#(ctx, Quote#{Tax: 7})`, edits: []string{"q Quote#", "q *Quote#", "ctx, Quote#", "ctx, &Quote#"}, want: "7",
	},
	{
		name: "narrow an argument", source: takes("int64"), call: `return s.F#(ctx, 1<<40)`, edits: []string{"int64", "int32", "1<<40", "0"},
		want: "1099511627776", report: "callers may send an integer, but the function takes an integer from",
	},
	{
		name: "sign an argument", source: takes("uint64"), call: `return s.F#(ctx, 1<<63)`, edits: []string{"uint64", "int64", "1<<63", "0"},
		want: "9223372036854775808", report: "callers may send a larger integer",
	},
	{
		name: "take an ID as a float", call: `return s.F#(ctx, 1<<53+1)`, edits: []string{"x int64", "x float64"}, want: "9007199254740993",
		source: `func (impl) F#(ctx context.Context, x int64) (int64, error) { return int64(x), nil }`, report: "takes a float, which cannot hold it",
	},
	{
		name: "return a wider float", source: gives("float32", "1.0/3"), call: noArguments, edits: []string{"float32", "float64"},
		want: "0.33333334", report: "the function may return a float, but callers expect a 32-bit float",
	},
	{
		name: "turn seconds into a duration", source: takes("int64"), call: `return s.F#(ctx, 30)`, edits: []string{"int64", "time.Duration"},
		want: "30", report: "(Duration)",
	},
	{
		name: "parse a string", source: takes("string"), call: `return s.F#(ctx, "db")`, edits: []string{"x string", "x netip.Addr", `"db"`, "netip.Addr{}"},
		want: "db", report: "callers may send a string, but the function takes a string (Addr)",
	},
	{
		name: "turn a string into bytes", source: gives("string", `"abcd"`), call: `v, err := s.F#(ctx); return string(v), err`,
		edits: []string{"(string,", "([]byte,", `"abcd"`, `[]byte("abcd")`}, want: "abcd", report: "the function may return bytes",
	},
	{
		name: "narrow the keys of a map", source: takes("map[int64]bool"), call: `return s.F#(ctx, map[int64]bool{300: true})`,
		edits: []string{"int64", "int8", "300", "0"}, want: "map[300:true]", report: "callers may send keys of type int64, but the function takes int8",
	},
	{
		name: "quote a number", source: takesField(`string 'json:"n"'`), call: `return s.F#(ctx, In#{N: "a"})`,
		edits: []string{`N string 'json:"n"`, `N int 'json:"n,string"`, `"a"`, "0"}, want: "{a}", report: "(quoted int",
	},
	{
		name: "return a list", source: gives("int", "7"), call: noArguments, edits: []string{"(int,", "([]int,", "7", "[]int{7}"}, want: "7",
		report: "the function may return a list",
	},

	{
		name: "join results in a struct", call: `net, tax, err := s.F#(ctx); return net + tax, err`, want: "119",
		source: `type Sum# struct { Net int 'json:"net"'; Tax int 'json:"tax"' }` + "\n" +
			`func (impl) F#(ctx context.Context) (net int, tax int, err error) { return 100, 19, nil }`,
		edits:  []string{"net int, tax int, err error", "Sum#, error", "100, 19", "Sum#{100, 19}", "net, tax, err", "v, err", "net + tax", "v.Net + v.Tax"},
		report: "callers expect an object (several results)", onlyGenerated: true,
	},

	// Adding.
	{name: "add a field to an argument", source: cart, call: cartCall, edits: []string{"{ Cents int", "{ Note string; Cents int"}, want: "90"},
	{name: "add a field to a result", source: quote, call: quoteCall, edits: []string{"{ Net int", "{ Note string; Net int"}, want: "19100"},
	{name: "add a field to a recursive type", source: tree, call: treeCall, edits: []string{"Size int", "Size int; Name string"}, want: "7"},
	{name: "append a constant", source: status, call: `return s.F#(ctx, Paid#)`, edits: []string{"; Paid#", "; Paid#; Held#"}, want: "true"},
	{name: "add a method", source: cart, call: cartCall, edits: []string{"nil }", "nil }\nfunc (impl) G#(ctx context.Context) (int, error) { return 0, nil }"}, want: "90"},
	{
		name: "add an optional field with a rule", source: cart, call: cartCall, want: "90",
		edits: []string{"{ Cents int", `{ Mail string 'validate:"omitempty,email"'; Note string 'validate:"max=80"'; Cents int`},
	},
	{
		name: "add a field that is loaded and saved", source: profile, call: profileCall, want: "true",
		edits:  []string{"Name string", "Name, Phone string", `Name: "a"`, `Name: "a", Phone: "1"`},
		report: "args[0].Phone: callers that load and save a shop.Profile",
	},
	{
		name: "add a required field", source: cart, call: cartCall, want: "90",
		edits: []string{"{ Cents int", `{ Note string 'validate:"required"'; Cents int`}, report: "args[0].Note: the function requires this field",
	},
	{
		name: "add a field whose zero is invalid", source: cart, call: cartCall, want: "90",
		edits: []string{"{ Cents int", `{ Count int 'validate:"gt=0"'; Cents int`}, report: "args[0].Count: callers do not send this field",
	},
	{
		name: "add a parameter", source: takes("int"), call: `return s.F#(ctx, 7)`, edits: []string{"x int", "x int, y int", "7", "7, 0"}, want: "7",
		report: "callers send 1 argument, but the function takes 2",
	},
	{
		name: "add a rule", source: takesField("int"), call: `return s.F#(ctx, In#{N: 11})`, edits: []string{"N int", `N int 'validate:"max=10"'`},
		want: "{11}", report: `args[0].N: callers may send a value that fails the function's rule "max=10"`,
	},
	{
		name: "loosen rules", source: takesField(`int 'validate:"min=2,max=10,oneof=2 3"'`), call: `return s.F#(ctx, In#{N: 3})`,
		edits: []string{"min=2,max=10,oneof=2 3", "min=1,max=20,oneof=1 2 3"}, want: "{3}",
	},

	// Removing.
	{name: "remove a rule", source: takesField(`int 'validate:"max=10"'`), call: `return s.F#(ctx, In#{N: 3})`, edits: []string{"max=10", ""}, want: "{3}"},
	{
		name: "remove an allowed value", source: takesField(`int 'validate:"oneof=2 3"'`), call: `return s.F#(ctx, In#{N: 3})`,
		edits: []string{"2 3", "2"}, want: "{3}", report: `rule "oneof=2"`,
	},
	{
		name: "remove omitempty from a rule", source: takesField(`int 'validate:"omitempty,min=2"'`), call: `return s.F#(ctx, In#{})`,
		edits: []string{"omitempty,", ""}, want: "{0}", report: `rule "min=2"`,
	},
	{
		name: "remove a field of a result", source: quote, call: quoteCall, edits: []string{"; Tax int", "", ", Tax: 19", "", "q.Tax", "19"},
		want: "19100", report: "result.Tax: callers expect this field",
	},
	{
		name: "hide a field", source: cart, call: cartCall, edits: []string{`json:"discount,omitempty"`, `mpreg:"-"`}, want: "90",
		report: "args[0].discount: callers send this field",
	},
	{
		name: "stop returning the changes of an argument", want: "7", edits: []string{"mpreggen:changes", "mpreggen:readonly"},
		source: "type Order# struct { ID int }\n\n//mpreggen:changes Shop.F#.order\n\n" +
			`func (impl) F#(ctx context.Context, order *Order#) (bool, error) { order.ID = 7; return true, nil }`,
		call:   `var o Order#; _, err := s.F#(ctx, &o); return o.ID, err`,
		report: "args[0]: callers with generated code expect the changes to this argument", onlyGenerated: true,
	},
}
