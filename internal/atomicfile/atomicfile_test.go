package atomicfile

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestReplaceFileThatIsBeingRead(t *testing.T) {
	name := filepath.Join(t.TempDir(), "node.pem")
	synctest.Test(t, func(t *testing.T) {
		testkit.Must(t, Write(name, []byte("old"), Public))
		reader, err := os.Open(name)
		testkit.Must(t, err)
		replaced := make(chan error, 1)
		go func() { replaced <- Write(name, []byte("new"), Public) }()
		synctest.Wait()
		testkit.Must(t, reader.Close())
		testkit.Must(t, <-replaced)
	})
	got, err := os.ReadFile(name)
	if string(got) != "new" {
		t.Errorf("got %q, %v, want the new contents", got, err)
	}
}
