package releasetest_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/test/compare"
)

func compareGoValues(t *testing.T, c comparison) []compare.Difference {
	return c.eitherSide(t, func(t *testing.T, caller, provider *version) compare.Outcomes {
		return sendGoValues(t, buildProgram(t, caller.tree, "values"), buildProgram(t, provider.tree, "values"))
	})
}

// sendGoValues sends the values between two builds of test/compare/values. The relay has the build of the caller, so that the
// builds also meet between nodes.
func sendGoValues(t *testing.T, caller, provider string) compare.Outcomes {
	t.Helper()
	node := listening(start(t, "", provider, "node"), "node")
	defer node.kill()
	relay := listening(start(t, "", caller, "node", node.url), "relay")
	defer relay.kill()
	return outcomesOf(t, []string{caller, "go", node.url, relay.url})
}

func comparePythonValues(t *testing.T, c comparison) []compare.Difference {
	return compareSDKValues(t, c, "python", testkit.Python(t, "cbor2", "numpy"))
}

func compareJavaScriptValues(t *testing.T, c comparison) []compare.Difference {
	testkit.NodeModules(t)
	return compareSDKValues(t, c, "javascript", testkit.NodeJS(t))
}

// compareSDKValues sends Go's values to an SDK: as arguments to its worker, and as results to its caller, which also
// sends them back.
func compareSDKValues(t *testing.T, c comparison, language string, in testkit.Interpreter) []compare.Difference {
	return c.eitherSide(t, func(t *testing.T, caller, provider *version) compare.Outcomes {
		node := listening(start(t, "", buildProgram(t, provider.tree, "values"), "node"), "node")
		defer node.kill()
		worker := startScript(t, provider.sdkScript(in, "values", "worker", node.url))
		defer worker.kill()
		return outcomesOf(t,
			[]string{buildProgram(t, caller.tree, "values"), "worker", node.url, language},
			caller.sdkScript(in, "values", "caller", node.url))
	})
}

func compareModels(t *testing.T, c comparison) []compare.Difference {
	python := testkit.CurrentPython(t, "cbor2", "numpy", "pydantic_core") // only pydantic 2 has that module
	return c.eitherSide(t, func(t *testing.T, caller, provider *version) compare.Outcomes {
		node := listening(start(t, "", buildProgram(t, provider.tree, "values"), "node"), "node")
		defer node.kill()
		worker := startScript(t, provider.sdkScript(python, "models", "worker", node.url))
		defer worker.kill()
		return outcomesOf(t, caller.sdkScript(python, "models", "caller", node.url))
	})
}

// sdkScript returns the command that runs a script of test/compare/testdata with v's SDK.
func (v *version) sdkScript(in testkit.Interpreter, name string, args ...string) []string {
	sdk := []string{"PYTHONPATH=" + filepath.Join(v.tree, "clients", "python"), "SDK=" + filepath.Join(v.tree, "clients", "js", "mpreg.mjs")}
	script := testkit.Root("test", "compare", "testdata", name+in.Extension)
	return slices.Concat([]string{"env"}, in.Env, sdk, in.Args, []string{script}, args)
}

func startScript(t *testing.T, command []string) *process {
	t.Helper()
	return start(t, "", command[0], command[1:]...)
}

// kill ends a process that has done its work, so that it takes no processor time from the next.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
	p.ended = true
}
