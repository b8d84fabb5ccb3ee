package resultstore

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"github.com/mpreg/mpreg/codec"
)

// spool is a temporary file for the values that do not fit in memory. They share one file because a
// node that runs out of descriptors cannot accept links. Freed space is reused, and the file is
// removed with its last value.
type spool struct {
	space  allocator // guarded by leaseTable.mu
	values int       // allocated extents; guarded by leaseTable.mu

	opened  sync.Once
	file    *os.File
	openErr error
	// name is empty if the file could be unlinked while open, in which case it disappears even if
	// the process is killed.
	name string
}

// open creates the file on first use.
func (s *spool) open(dir string) error {
	s.opened.Do(func() {
		if s.file, s.openErr = os.CreateTemp(dir, "mpreg-lease-*"); s.openErr != nil { // mode 0600
			return
		}
		if os.Remove(s.file.Name()) != nil {
			s.name = s.file.Name()
		}
	})
	return s.openErr
}

// close closes and removes the file. No extent may be in use.
func (s *spool) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	if s.name != "" {
		if e := os.Remove(s.name); !errors.Is(e, fs.ErrNotExist) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// extent is the location of a value in a spool.
type extent struct {
	spool *spool
	codec codec.Codec
	start int64
	size  int64
	refs  int // the lease and each reader; guarded by leaseTable.mu
}

// write stores v, creating the file in dir if necessary.
func (e *extent) write(dir string, v codec.Value) error {
	if err := e.spool.open(dir); err != nil {
		return err
	}
	_, err := e.spool.file.WriteAt(v.Bytes(), e.start)
	return err
}

// read returns the value. It may be called concurrently.
func (e *extent) read() (codec.Value, error) {
	data := make([]byte, e.size)
	if _, err := e.spool.file.ReadAt(data, e.start); err != nil { // includes a truncated file
		return codec.Value{}, err
	}
	return codec.Raw(e.codec, data), nil
}
