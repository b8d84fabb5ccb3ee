package textfile_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/textfile"
)

// modTime is fixed so that tests do not depend on the file system's clock resolution.
var modTime = time.Unix(1_700_000_000, 0)

func writeFile(t *testing.T, name, content string, modified time.Time) {
	t.Helper()
	must(t, os.WriteFile(name, []byte(content), 0o600))
	must(t, os.Chtimes(name, modified, modified))
}

// fixture is a Source that watches two files. Its value is the content of the second,
// initially "old".
type fixture struct {
	source *textfile.Source[string]
	name   string
	loads  int
	err    error         // if non-nil, loads fail with it
	block  chan struct{} // if non-nil, loads wait until it is closed
	log    strings.Builder
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	dir := t.TempDir()
	other := filepath.Join(dir, "cert")
	f := &fixture{name: filepath.Join(dir, "key")}
	writeFile(t, other, "", modTime)
	writeFile(t, f.name, "old", modTime)
	var err error
	f.source, err = textfile.Open(f.load, other, f.name)
	must(t, err)
	return f
}

func (f *fixture) load() (string, error) {
	f.loads++
	if f.block != nil {
		<-f.block
	}
	if f.err != nil {
		return "", f.err
	}
	data, err := textfile.Read(f.name)
	return string(data), err
}

func (f *fixture) check(t *testing.T, want string, loads int) {
	t.Helper()
	got := f.source.Latest(slog.New(slog.NewTextHandler(&f.log, nil)))
	if got != want || f.loads != loads {
		t.Errorf("Latest() = %q after %d loads, want %q after %d", got, f.loads, want, loads)
	}
}

func TestOpenReturnsLoadError(t *testing.T) {
	_, err := textfile.Open(func() (int, error) { return 0, fs.ErrInvalid })
	if !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("got %v, want fs.ErrInvalid", err)
	}
}

func TestSourceReloadsOnChange(t *testing.T) {
	for _, tt := range []struct {
		name, content string
		modified      time.Time
		replace       bool
	}{
		{"size", "longer", modTime, false},
		{"modification time", "new", modTime.Add(time.Hour), false},
		{"identity", "new", modTime, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				testkit.Pass(time.Second)
				f.check(t, "old", 1) // unchanged files are not reloaded
				if tt.replace {
					writeFile(t, f.name+".tmp", tt.content, tt.modified)
					must(t, os.Rename(f.name+".tmp", f.name))
				} else {
					writeFile(t, f.name, tt.content, tt.modified)
				}
				testkit.Pass(time.Second - time.Nanosecond)
				f.check(t, "old", 1)
				testkit.Pass(time.Nanosecond)
				f.check(t, tt.content, 2)
			})
		})
	}
}

func TestSourceKeepsValueIfReloadFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		must(t, os.Remove(f.name))
		for i := range 3 {
			testkit.Pass(time.Second)
			f.check(t, "old", 2+i)
		}
		if n := strings.Count(f.log.String(), "level=WARN"); n != 1 {
			t.Errorf("got %d warnings, want 1:\n%s", n, &f.log)
		}
		writeFile(t, f.name, "new", modTime)
		testkit.Pass(time.Second)
		f.check(t, "new", 5)
	})
}

func TestSourceRetriesUnchangedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		writeFile(t, f.name, "longer", modTime)
		for i, err := range []error{fs.ErrPermission, fs.ErrPermission, fs.ErrInvalid, fs.ErrInvalid} {
			f.err = err
			testkit.Pass(time.Second)
			f.check(t, "old", 2+i)
			f.check(t, "old", 2+i) // at most one attempt per second
		}
		f.err = nil
		for range 2 {
			testkit.Pass(time.Second)
			f.check(t, "longer", 6)
		}
		if log := f.log.String(); strings.Count(log, "level=WARN") != 2 || strings.Count(log, "level=INFO") != 1 {
			t.Errorf("want one warning per cause and one success:\n%s", log)
		}
	})
}

// Kubernetes updates a secret by replacing a symbolic link, whose target may appear later.
func TestSourceFollowsSymlink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		if err := os.Symlink(f.name+".v2", f.name+".tmp"); err != nil {
			t.Skip(err)
		}
		must(t, os.Rename(f.name+".tmp", f.name))
		testkit.Pass(time.Second)
		f.check(t, "old", 2)
		writeFile(t, f.name+".v2", "new", modTime)
		testkit.Pass(time.Second)
		f.check(t, "new", 3)
	})
}

func TestSourceDoesNotBlockDuringReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.block = make(chan struct{})
		writeFile(t, f.name, "longer", modTime)
		testkit.Pass(time.Second)
		go f.check(t, "longer", 2)
		synctest.Wait()
		f.check(t, "old", 2)
		close(f.block)
		synctest.Wait()
		f.check(t, "longer", 2)
	})
}

// Goroutines that waited for a mutex would keep synctest.Wait from returning.
func TestRefreshesShareOneReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.block = make(chan struct{})
		writeFile(t, f.name, "longer", modTime)
		results := make(chan string)
		for range 3 {
			go func() { results <- f.source.Refresh(testkit.Quiet) }()
		}
		synctest.Wait()
		close(f.block)
		for range 3 {
			if got := <-results; got != "longer" {
				t.Errorf("Refresh() = %q, want the new contents", got)
			}
		}
		f.check(t, "longer", 2)
	})
}

func TestRefreshSeesAChangeDuringAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name := filepath.Join(t.TempDir(), "token")
		writeFile(t, name, "1", modTime)
		proceed := make(chan struct{}, 1)
		proceed <- struct{}{}
		source, err := textfile.Open(func() (string, error) {
			data, err := textfile.Read(name)
			<-proceed
			return string(data), err
		}, name)
		must(t, err)
		writeFile(t, name, "22", modTime)
		go source.Refresh(testkit.Quiet)
		synctest.Wait()
		writeFile(t, name, "333", modTime)
		result := make(chan string)
		go func() { result <- source.Refresh(testkit.Quiet) }()
		synctest.Wait()
		close(proceed)
		if got := <-result; got != "333" {
			t.Errorf("Refresh() = %q, want the contents that the running reload has missed", got)
		}
	})
}
