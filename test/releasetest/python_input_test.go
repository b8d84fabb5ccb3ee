package releasetest_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestPythonInputsWithReleasedNodes checks that a released node passes a list to a function that takes an input
// stream, and either passes a stream too, or says why not and leaves the source unread.
func TestPythonInputsWithReleasedNodes(t *testing.T) {
	const script = `import asyncio, sys, mpreg

@mpreg.function
def add_up(numbers: mpreg.Input[int]) -> int:
    return sum(numbers)

async def main():
    worker = mpreg.Worker(sys.argv[1])
    serving = asyncio.create_task(worker.serve())
    cluster, source = worker.cluster.options(wait=True), iter([1, 2])
    print(await cluster.call("add_up", [1, 2]))
    try:
        print(await cluster.call("add_up", source))
    except mpreg.Error as error:
        print(error.message.partition(":")[0], error.executed, list(source))
    await worker.leave()
    await serving

asyncio.run(main())`
	eachRelease(t, func(t *testing.T, old, _ *version) {
		python, node := testkit.Python(t), serve(t, old, "old-node", settings{})
		want := "3\nthe node is too old for input streams no [1, 2]\n"
		if old.modern {
			want = "3\n3\n"
		}
		if got := python.Run(t, "-c", script, node.url); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		node.leave()
	})
}
