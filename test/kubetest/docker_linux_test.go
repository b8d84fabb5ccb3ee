package kubetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// image is the configuration of an image. Its files are beside it, in the directory root.
type image struct {
	Env, Entrypoint, Cmd []string
}

// docker stands in for "docker build -t TAG -f FILE CONTEXT". It builds the last stage, which must start from scratch.
func docker(args []string) error {
	flags := flag.NewFlagSet("docker build", flag.ContinueOnError)
	tag, file := flags.String("t", "", "the image's name"), flags.String("f", "", "the Dockerfile")
	if len(args) == 0 || args[0] != "build" || flags.Parse(args[1:]) != nil || flags.NArg() != 1 {
		return fmt.Errorf("unsupported arguments %q", args)
	}
	text, err := os.ReadFile(*file)
	if err != nil {
		return err
	}
	_, stage, ok := strings.Cut(string(text), "\nFROM scratch\n")
	if !ok {
		return errors.New("no stage starts from scratch")
	}
	var built image
	for line := range strings.Lines(stage) {
		if err := built.apply(strings.TrimSpace(line), flags.Arg(0), work("images", *tag, "root")); err != nil {
			return fmt.Errorf("%s: %w", strings.TrimSpace(line), err)
		}
	}
	config, err := json.Marshal(built)
	if err != nil {
		return err
	}
	return os.WriteFile(work("images", *tag, "config.json"), config, 0o600)
}

// apply runs one line of a Dockerfile.
func (i *image) apply(line, contextDir, root string) error {
	instruction, rest, _ := strings.Cut(line, " ")
	words := strings.Fields(rest)
	switch instruction {
	case "", "#", "EXPOSE", "USER": // the manifests name the user
		return nil
	case "ENV":
		i.Env = append(i.Env, words...)
		return nil
	case "ENTRYPOINT":
		return json.Unmarshal([]byte(rest), &i.Entrypoint)
	case "CMD":
		return json.Unmarshal([]byte(rest), &i.Cmd)
	case "COPY":
		if strings.HasPrefix(rest, "--from=") {
			return nil // the public root certificates, which no test needs
		}
		_, err := output(context.Background(), "install", "-D", filepath.Join(contextDir, words[0]), filepath.Join(root, words[1]))
		return err
	}
	return errors.New("unsupported instruction")
}

func readImage(name string) (i image, err error) {
	config, err := os.ReadFile(work("images", name, "config.json"))
	if err != nil {
		return i, err
	}
	err = json.Unmarshal(config, &i)
	return i, err
}
