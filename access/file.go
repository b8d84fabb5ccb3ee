package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/mpreg/mpreg/internal/textfile"
)

// document is an access file as it is written.
type document struct {
	Audit  []string `toml:"audit"`
	Caller []caller `toml:"caller"`
	JWT    *issuer  `toml:"jwt"`
}

// caller is an entry: how a caller is known, and what it may do.
type caller struct {
	Name        string            `toml:"name"`
	Token       any               `toml:"token"` // one or more
	Certificate string            `toml:"certificate"`
	Claims      map[string]string `toml:"claims"`

	Call  []string `toml:"call"`
	At    []string `toml:"at"`
	Rate  float64  `toml:"rate"`
	Burst int      `toml:"burst"`
	Offer bool     `toml:"offer"`
	Node  bool     `toml:"node"`

	tokens []hash
}

// hash is the SHA-256 of a token. Tokens are long and random, so that their hashes need no salt.
type hash [sha256.Size]byte

// read returns the policy of a file.
func read(name string) (*policy, error) {
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	var d document
	decoder := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields()
	if err := decoder.Decode(&d); err != nil {
		return nil, fmt.Errorf("%s: %w", name, explained(err))
	}
	p := &policy{name: name, audit: d.Audit, byName: make(map[string]*caller)}
	for i := range d.Caller {
		c := &d.Caller[i]
		if err := p.add(c); err != nil {
			return nil, fmt.Errorf("%s: caller %d, %q: %w", name, i+1, c.Name, err)
		}
	}
	if d.JWT == nil {
		for _, c := range d.Caller {
			if len(c.Claims) > 0 {
				return nil, fmt.Errorf("%s: caller %q has claims, which require a [jwt] table with issuer, audience and keys", name, c.Name)
			}
		}
		return p, nil
	}
	if p.jwt, err = d.JWT.reader(filepath.Dir(name)); err != nil {
		return nil, fmt.Errorf("%s: [jwt]: %w", name, err)
	}
	return p, nil
}

// explained says where a file is wrong. The errors of the library quote the file, and secrets
// with it.
func explained(err error) error {
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		first := unknown.Errors[0]
		row, _ := first.Position()
		return fmt.Errorf("line %d: unknown setting %s", row, strings.Join(first.Key(), "."))
	}
	if wrong, ok := errors.AsType[*toml.DecodeError](err); ok {
		row, column := wrong.Position()
		return fmt.Errorf("line %d, column %d: %s", row, column, strings.TrimPrefix(wrong.Error(), "toml: "))
	}
	return err
}

// add checks an entry, and takes it in.
func (p *policy) add(c *caller) error {
	if c.Name == "" {
		return errors.New("name is required")
	}
	if p.byName[c.Name] != nil {
		return errors.New("duplicate caller name")
	}
	tokens, ok := c.Token.([]any)
	if !ok && c.Token != nil {
		tokens = []any{c.Token}
	}
	for _, token := range tokens {
		text, _ := token.(string)
		h, err := parseHash(text)
		if err != nil {
			return err
		}
		if other := p.holder(h); other != nil {
			return fmt.Errorf("token is already used by caller %q", other.Name)
		}
		c.tokens = append(c.tokens, h)
	}
	switch {
	case len(c.tokens) == 0 && c.Certificate == "" && len(c.Claims) == 0:
		return errors.New("one of token, certificate or claims is required")
	case c.Rate < 0 || c.Burst < 0:
		return errors.New("rate and burst must not be negative")
	case c.Burst > 0 && c.Rate == 0:
		return errors.New("burst requires rate")
	case c.Certificate != "" && strings.Trim(c.Certificate, "*. ") == "":
		return errors.New("certificate pattern matches every certificate: use a name such as CN=billing or *.example.com")
	}
	p.byName[c.Name] = c
	p.callers = append(p.callers, c)
	return nil
}

func parseHash(text string) (h hash, err error) {
	digits, ok := strings.CutPrefix(text, "sha256:")
	data, err := hex.DecodeString(digits)
	if !ok || err != nil || len(data) != len(h) {
		return h, errors.New("invalid token hash: want sha256: followed by 64 hex digits (mpreg token generates a token and its hash)")
	}
	return hash(data), nil
}
