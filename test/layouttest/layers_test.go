package layouttest_test

// This file is the only statement of which package of the library may import which. Its names are short, as from
// shortName. The root package may import all of them.

// layers make up a node or a client. A layer may import the layers below it in this list, and any mechanism.
var layers = []string{
	"symptom",
	"supervisor",
	"httpapi",
	"session",
	"session/steering",
	"engine",
	"cluster",
	"departure",
	"worker",
	"resultstore",
	"registry",
	"admission",
	"nodestate",
	"observe",
	"clientconn",
	"config",
	"hook",
	"apperr",
}

// An importRule names a package and the packages that it uses.
type importRule struct {
	name string
	uses []string
}

// engineParts are directly below the layer "engine". A part may import engine/job, the parts that it uses directly or
// indirectly, the layers below the engine, and any mechanism.
var engineParts = []importRule{
	{"engine/graph", []string{"engine/dispatch", "engine/dataflow"}},
	{"engine/dispatch", []string{"engine/balancer", "engine/invoke"}},
	{"engine/dataflow", []string{"engine/transfer"}},
	{"engine/balancer", nil},
	{"engine/invoke", []string{"engine/report", "engine/transfer"}},
	{"engine/report", nil},
	{"engine/transfer", nil},
	{"engine/job", nil},
}

// mechanisms know nothing about a node, so each can be understood and tested alone. A mechanism may import only the
// packages in its rule, which must be below it in this list.
var mechanisms = []importRule{
	{"rpc", []string{"bulk", "codec", "flow", "generated", "link", "poison", "rpcerr", "wire", "wire/cborext", "wire/chunk"}},
	{"link", []string{"bulk", "jsontext", "poison", "redact", "sockerr", "wire"}},
	{"flow", nil},
	{"gossip", []string{"wire"}},
	{"route", []string{"cborhead", "codec", "route/outlier", "rpcerr/verdict", "wire", "wire/cborext"}},
	{"route/outlier", nil},
	{"put", []string{
		"codec", "generated", "hook/protohook", "marshaler", "outgoing", "plan", "structfield", "traits", "wire", "wire/cborext",
	}},
	{"graphtype", []string{"codec", "generated", "hook/protohook", "marshaler", "plan", "wire"}},
	{"plan", []string{"bulk", "codec", "rpcerr", "wire", "wire/cborext"}},
	{"gofunc", []string{
		"bulk", "cborhead", "codec", "generated", "hook/protohook", "jsontext", "jsontext/packed", "marshaler", "nearest",
		"outgoing", "poison", "rpcerr", "schemadefs", "shellword", "structfield", "traits", "typemap", "wire", "wire/cborext", "wire/chunk",
	}},
	{"outgoing", []string{"cborhead", "codec", "generated", "jsontext/packed", "marshaler", "traits", "wire", "wire/cborext"}},
	{"protoscan", []string{"codec", "hook/protohook", "logging", "marshaler", "rpcerr", "typemap", "wire", "wire/cborext"}},
	{"tracing", []string{"boundary", "redact", "wire"}},
	{"boundary", []string{"redact"}},
	{"registry/contract", []string{"codec", "generated", "hook/protohook", "marshaler", "schemadefs", "traits"}},
	{"supervisor/process", nil},
	{"config/tlsfile", []string{"health", "textfile"}},
	{"config/dotenv", []string{"textfile"}},
	{"wire/chunk", []string{"bulk", "codec", "wire"}},
	{"wire", []string{"bulk", "cborhead", "codec", "generated", "jsontext", "jsontext/packed", "nearest", "poison", "rpcerr", "wire/cborext"}},
	{"rpcerr/verdict", []string{"rpcerr"}},
	{"rpcerr", nil},
	{"traits", []string{"codec", "hook/protohook", "marshaler", "typemap"}},
	{"codec", []string{
		"bulk", "cborhead", "generated", "hook/protohook", "jsontext", "jsontext/packed", "marshaler", "nearest",
		"structfield", "typemap", "wire/cborext",
	}},
	{"generated", []string{"hook/protohook", "marshaler", "structfield", "wire/cborext"}},
	{"wire/cborext", []string{"bulk", "cborhead", "jsontext"}},
	{"hook/protohook", []string{"marshaler"}},
	{"schemadefs", nil},
	{"health", nil},
	{"memlimit", nil},
	{"sockerr", nil},
	{"buildinfo", nil},
	{"logging", nil},
	{"textfile", nil},
	{"marshaler", []string{"typemap"}},
	{"structfield", nil},
	{"typemap", nil},
	{"jsontext", nil},
	{"jsontext/packed", nil},
	{"cborhead", nil},
	{"bulk", []string{"poison"}},
	{"nearest", nil},
	{"shellword", nil},
	{"redact", nil},
	{"poison", nil},
}
