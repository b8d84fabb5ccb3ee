package doctest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestPythonPackage runs the documented pip command against a local git repository, and checks that the
// installed wheel and the source distribution have the license and the README.
func TestPythonPackage(t *testing.T) {
	python := testkit.CurrentPython(t, "pip", "setuptools")
	git := testkit.Program(t, "MPREG_TEST_HISTORY", "git")
	command := read(t, "clients/python/README.md").blocks("sh")[0]
	if guide := read(t, "docs/guides/clients.md").section(t, "Python").blocks("sh")[0]; guide != command {
		t.Errorf("the guide has %q, and the package's README %q", guide, command)
	}
	repository, site := t.TempDir(), t.TempDir()
	source := filepath.Join(repository, "clients", "python")
	testkit.Must(t, os.CopyFS(source, os.DirFS(testkit.Root("clients", "python"))))
	run(t, git, "-C", repository, "init")
	run(t, git, "-C", repository, "add", ".")
	run(t, git, "-C", repository, "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--no-gpg-sign", "-m", "test")

	requirement := strings.NewReplacer("pip install ", "", "'", "", "https://github.com/mpreg/mpreg.git", "file://localhost"+repository).Replace(command)
	python = python.With("PYTHONPATH="+site, "PIP_NO_INDEX=1", "PIP_NO_DEPS=1", "PIP_NO_CACHE_DIR=1", "PIP_ROOT_USER_ACTION=ignore")
	python.Run(t, "-m", "pip", "install", "--no-build-isolation", "--target", site, requirement)
	t.Chdir(source)
	python.Run(t, "-c", "import setuptools.build_meta as backend; backend.build_sdist('dist')")
	archive := onlyFile(t, filepath.Join(source, "dist"), "mpreg-*.tar.gz")

	const inspect = `import importlib.metadata, pathlib, sys, tarfile, mpreg
installed = importlib.metadata.distribution("mpreg")
print(mpreg.__file__.startswith(sys.argv[2]), "# mpreg for Python" in installed.read_text("METADATA"))
for names in installed.files, tarfile.open(sys.argv[1]).getnames():
    print(*sorted({"LICENSE", "README.md", "py.typed"} & {pathlib.Path(name).name for name in names}))`
	t.Chdir(site)
	const want = "True True\nLICENSE py.typed\nLICENSE README.md py.typed\n"
	if got := python.Run(t, "-c", inspect, archive, site); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestPythonBatchingRecipe runs the recipe's class with batches that are full, partial, canceled and failing.
func TestPythonBatchingRecipe(t *testing.T) {
	recipe := read(t, "docs/guides/python-recipes.md").section(t, "Batching in Python").block(t, "python")
	const check = `async def main():
    sizes = []
    def double(numbers):
        sizes.append(len(numbers))
        return [2 * n for n in numbers if n >= 0]
    batcher = Batcher(double, size=32, wait=0.001)
    calls = [asyncio.create_task(batcher.add(n)) for n in range(70)]
    await asyncio.sleep(0)
    calls.pop(0).cancel()
    print(await asyncio.gather(*calls) == list(range(2, 140, 2)), sizes)
    print(*await asyncio.gather(batcher.add(1), batcher.add(-1), return_exceptions=True), sep="; ")
asyncio.run(main())`
	const want = "True [32, 32, 6]\ngot 1 results for 2 arguments; got 1 results for 2 arguments\n"
	if got := testkit.Python(t).Run(t, "-c", strings.Replace(recipe, "mpreg.serve()", check, 1)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
