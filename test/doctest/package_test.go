package doctest_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// installWheel builds the Python package and installs it outside the repository, without a registry.
// The result imports only that installation.
func installWheel(t *testing.T) testkit.Interpreter {
	t.Helper()
	python := testkit.CurrentPython(t, "pip", "setuptools", "mypy", "cbor2", "numpy", "pydantic", "pyarrow", "fastapi", "httpx", "pytest")
	source, wheels, site := t.TempDir(), t.TempDir(), t.TempDir()
	testkit.Must(t, os.CopyFS(source, os.DirFS(testkit.Root("clients", "python")))) // a build writes into its source
	pip := python.With("PYTHONPATH=", "PIP_NO_INDEX=1", "PIP_NO_DEPS=1", "PIP_NO_CACHE_DIR=1", "PIP_ROOT_USER_ACTION=ignore")
	pip.Run(t, "-m", "pip", "wheel", "--no-build-isolation", "--wheel-dir", wheels, source)
	pip.Run(t, "-m", "pip", "install", "--target", site, onlyFile(t, wheels, "mpreg-*-py3-none-any.whl"))
	return python.With("PYTHONPATH=" + site)
}

// installTarball packs the npm package and installs it in a new project outside the repository, without a
// registry. It returns the project's directory.
func installTarball(t *testing.T) string {
	t.Helper()
	modules, project := testkit.NodeModules(t), t.TempDir()
	run(t, "npm", "pack", "--offline", "--pack-destination", project, testkit.Root("clients", "js"))
	testkit.Must(t, os.WriteFile(filepath.Join(project, "package.json"), []byte(`{"type": "module"}`), 0o600))
	run(t, "npm", "install", "--offline", "--no-audit", "--no-fund", "--prefix", project, onlyFile(t, project, "mpreg-*.tgz"))
	for _, name := range []string{"ws", "cborg", "@types"} { // optional packages that the guides use
		testkit.Must(t, os.Symlink(filepath.Join(modules, name), filepath.Join(project, "node_modules", name)))
	}
	return project
}

func onlyFile(t *testing.T, dir, pattern string) string {
	t.Helper()
	names, err := fs.Glob(os.DirFS(dir), pattern)
	if len(names) != 1 {
		t.Fatalf("want one %s, got %s: %v", pattern, strings.Join(names, ", "), err)
	}
	return filepath.Join(dir, names[0])
}
