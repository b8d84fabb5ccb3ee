package mpregtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/baseline"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/textfile"
)

// CheckContract fails the test if the functions that register adds, or the program's registered errors, would break
// callers that were built for the contract in file. It calls none of the functions.
//
//	func TestContract(t *testing.T) {
//		mpregtest.CheckContract(t, "testdata/contract.json", provideOrders)
//	}
//
// Commit the file, which has the format of "mpreg check --save". If it is missing, CheckContract writes it and fails the
// test, so delete it to accept a breaking change. A compatible change passes and updates the file, because callers may
// come to rely on it.
//
// register runs on the only node of a [Cluster] with the given options.
func CheckContract(t testing.TB, file string, register func(*mpreg.Server) error, opts ...Option) {
	t.Helper()
	setup := Setup(func(_ int, s *mpreg.Server) error { return register(s) })
	client := NewCluster(t, 1, append([]Option{setup}, opts...)...).Node(0).Server().Client()
	if err := checkContract(t, file, client); err != nil {
		t.Errorf("mpregtest: %s: %v", file, err)
	}
}

func checkContract(t testing.TB, file string, client *mpreg.Client) error {
	t.Helper()
	reports, err := describeNode(t.Context(), client)
	if err != nil {
		return err
	}
	current, err := baseline.Format(t.Context(), reports)
	if err != nil {
		return err
	}
	text, err := textfile.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o750), atomicfile.Write(file, current, atomicfile.Public)); err != nil {
			return err
		}
		return errors.New("the contract was missing, and has been written; commit it, and run the test again")
	}
	if err != nil || bytes.Equal(bytes.ReplaceAll(text, []byte("\r"), nil), current) {
		return err
	}
	saved, err := baseline.Parse(t.Context(), text)
	if err != nil {
		return err
	}
	problems, err := saved.Compare(t.Context(), reports)
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		var lines strings.Builder
		for _, p := range problems {
			p.Nodes = nil
			fmt.Fprintln(&lines, p)
		}
		return fmt.Errorf("callers of this contract would break:\n%s"+
			"To keep them working, undo the change, or give the new version another function name. "+
			"If no caller relies on it, delete the file and run the test again to accept the change", &lines)
	}
	if err := atomicfile.Write(file, current, atomicfile.Public); err != nil {
		return fmt.Errorf("the changes are compatible, but cannot be recorded: %w", err)
	}
	t.Logf("mpregtest: %s: recorded compatible changes; commit the file", file)
	return nil
}

func describeNode(ctx context.Context, client *mpreg.Client) ([]contract.Report, error) {
	members, err := mpreg.Call[[]contract.Member](ctx, client, "mpreg.peers")
	if err != nil {
		return nil, err
	}
	client = client.With(mpreg.Header(contract.SharedHeader, contract.SharedValue), mpreg.Header(contract.ErrorsHeader, contract.SharedValue))
	reports := contract.Describe(ctx, members, func(*contract.Member, contract.Registration) bool { return true },
		func(ctx context.Context, _, name string) ([]contract.Description, error) {
			return mpreg.Call[[]contract.Description](ctx, client, "mpreg.describe", name)
		})
	if len(reports) == 0 {
		return nil, errors.New("no functions are registered")
	}
	return reports, reports[0].Err
}
