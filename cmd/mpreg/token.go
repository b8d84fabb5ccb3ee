package main

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

type tokenCommand struct {
	File string `arg:"" optional:"" help:"Write the token to this new file and print the environment variable that points to it."`
	format
}

// Help shows how the output is used.
func (*tokenCommand) Help() string {
	return `To create a token shared by all nodes of a cluster:

  mpreg token cluster.token >> .env

Without a file, the token is printed to standard output and its hash to standard error.`
}

// Run makes a token.
func (c *tokenCommand) Run(std stdio) error {
	token := rand.Text()
	if c.File == "" {
		hash := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(token)))
		if c.Output != "json" {
			fmt.Fprintln(std.err, hash)
		}
		return c.print(std.out, map[string]string{"token": token, "hash": hash}, token)
	}
	if err := writeNew(c.File, []byte(token+"\n")); err != nil {
		return usageError{err}
	}
	return c.setVariables(std.out, "MPREG_TOKEN_FILE", c.File)
}

// writeNew writes a file that only this user can read. A file that exists stays.
func writeNew(name string, data []byte) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists and may be in use; choose another file, or remove it first", name)
	}
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Close())
}
