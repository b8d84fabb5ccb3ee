package resultstore

import (
	"errors"
	"io/fs"
	"os"
	"sync"

	"github.com/mpreg/mpreg/codec"
)

// spool is a temporary file with the values that have no room in memory. All of them share one
// file, and so one descriptor: a node that has no descriptor left can't accept a link. The file
// goes with the last value in it; until then the room of other values is used again.
type spool struct {
	space  allocator // guarded by Store.mu
	values int       // that have room in the file; guarded by Store.mu

	opened  sync.Once
	file    *os.File
	openErr error // why there is no file
	// name is empty if the system could unlink the file while it is open. Then the
	// file is gone too when the process is killed.
	name string
}

// extent is a value in a spool.
type extent struct {
	spool *spool
	codec codec.Codec
	start int64
	size  int64
	refs  int // the lease, and each reader; guarded by Store.mu
}

// open makes the file, if that was not done yet.
func (s *spool) open(dir string) error {
	s.opened.Do(func() {
		if s.file, s.openErr = os.CreateTemp(dir, "mpreg-lease-*"); s.openErr != nil { // for this user only
			return
		}
		if os.Remove(s.file.Name()) != nil {
			s.name = s.file.Name()
		}
	})
	return s.openErr
}

// close closes the file and removes it. It must have no values left.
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

// write puts the value into its room.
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
	if _, err := e.spool.file.ReadAt(data, e.start); err != nil { // a file that is too short is an error too
		return codec.Value{}, err
	}
	return codec.Raw(e.codec, data), nil
}
