package doctest_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

const kubernetesPage = "docs/getting-started/kubernetes.md"

// TestKubernetesTutorialBuilds keeps the tutorial's code compiling on machines that cannot run test/kubetest, which follows
// the whole page.
func TestKubernetesTutorialBuilds(t *testing.T) {
	testkit.SkipIfShort(t, "builds of the manual's programs")
	first, additions := read(t, firstServicesPage), read(t, kubernetesPage).section(t, "Add permissions and metrics")
	edit := regexp.MustCompile("replace `(.*?)` with `(.*?)`").FindStringSubmatch(additions.text)
	if len(edit) != 3 || !strings.Contains(first.text, edit[1]) {
		t.Fatalf("%s asks for no edit that %s allows: %q", additions.name, first.name, edit)
	}
	first.text = strings.Replace(first.text, edit[1], edit[2], 1)
	enterModule(t, first.section(t, "Create a module").block(t, "sh"), "shop")
	save := func(d document) {
		for _, block := range d.blocks("go") {
			testkit.Must(t, os.WriteFile(fileHeader.FindStringSubmatch(block)[1], []byte(block), 0o600))
		}
	}
	declare := first.section(t, "Declare the services")
	save(declare)
	generate(t, declare)
	save(first)
	save(additions)
	compile(t, "go build -ldflags=-s -o bin/shop")
}
