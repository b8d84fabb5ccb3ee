package access_test

import (
	"fmt"
	"os"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
)

// This example creates a node that enforces an access file.
func Example() {
	if err := serve(); err != nil {
		fmt.Println(err)
	}
	// Output: true "billing" may call invoice.*
}

func serve() error {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	before, err := os.Getwd()
	if err != nil {
		return err
	}
	if err := os.Chdir(dir); err != nil {
		return err
	}
	defer func() { _ = os.Chdir(before) }()
	text := `
[[caller]]
name = "billing"
token = "sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
call = ["invoice.*"]
`
	if err := os.WriteFile("access.toml", []byte(text), 0o600); err != nil {
		return err
	}
	var cfg mpreg.Config

	file, err := access.Open("access.toml")
	if err != nil {
		return err
	}
	server, err := mpreg.NewServer(cfg, file.Options(nil)...)

	if err != nil {
		return err
	}
	_ = server // and serve it
	fmt.Println(file.Check("billing", "invoice.pay"))
	return nil
}
