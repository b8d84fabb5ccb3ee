package main

import (
	"strings"
	"testing"
)

func TestTable(t *testing.T) {
	table := table{title: "Title", columns: []string{"name", "p50, µs", "x"}}
	table.add("one", "1.00", "2.00 ×")
	table.add("longer name", none)
	var out strings.Builder
	table.write(&out)
	want := `Title

| name        | p50, µs |      x |
| ----------- | ------: | -----: |
| one         |    1.00 | 2.00 × |
| longer name |       – |        |

`
	if got := out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNumbers(t *testing.T) {
	for _, row := range []struct{ got, want string }{
		{number(0), "0.00"},
		{number(1.234), "1.23"},
		{number(12.34), "12.3"},
		{number(123.4), "123"},
		{number(999.6), "1,000"},
		{number(1234567), "1,234,567"},
		{number(100000), "100,000"},
		{ratio(3, 2), "1.50 ×"},
		{ratio(3, 0), none},
		{mebibytes(100 << 20), "100 MiB"},
		{mebibytes(1 << 19), "0.5 MiB"},
	} {
		if row.got != row.want {
			t.Errorf("got %q, want %q", row.got, row.want)
		}
	}
}

func TestChoose(t *testing.T) {
	for _, row := range []struct {
		pattern string
		want    string
	}{
		{"^slow/", "slow:all equal,one 10 × slower"},
		{"^echo/mpreg cbor$|^overload/1 ", "echo:mpreg cbor overload:1 × capacity"},
	} {
		chosen, err := choose(row.pattern)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range chosen {
			got = append(got, s.name+":"+strings.Join(s.rows, ","))
		}
		if got := strings.Join(got, " "); got != row.want {
			t.Errorf("%s: got %q, want %q", row.pattern, got, row.want)
		}
	}
}
