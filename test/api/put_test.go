package mpreg_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

type putPicture struct {
	Width int    `json:"width"`
	Name  string `json:"name"`
}

type putOptions struct {
	Lang  string      `json:"lang"`
	Image putPicture  `json:"image"`
	Thumb *putPicture `json:"thumb,omitempty"`
	Sizes []int       `json:"sizes"`
}

// TestPut: a result fills a typed field, whatever the codec of the client, and whether or not the
// field would have been sent without it.
func TestPut(t *testing.T) {
	for _, own := range []codec.Codec{codec.JSON{}, codec.CBOR{}, careless{}} {
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithCodec(own))
		testkit.Must(t, s.Register("load", func(name string) putPicture { return putPicture{640, name} }))
		testkit.Must(t, s.Register("describe", func(prefix string, o putOptions) string {
			return fmt.Sprint(prefix, o.Lang, o.Image, *o.Thumb, o.Sizes)
		}))
		c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(own))
		r := mpreg.NewRequest()
		img := r.Add("load", "cat")
		field := r.Add("describe", "> ", putOptions{Lang: "en", Sizes: []int{1, 2}}).
			Put("image", img).Put("thumb", img).Put("/args/1/sizes/1", img.Field("width"))
		words := r.Add("describe", "> ", mpreg.Kwargs{}).Put("lang", img.Field("name")).Put("image", img).Put("thumb", img)
		first := r.Add("describe", "", mpreg.Kwargs{"thumb": putPicture{}}).Put("/args/0", img.Field("name")).Put("/kwargs/thumb/name", img.Field("name"))
		resp, err := c.Do(t.Context(), r)
		testkit.Must(t, err)
		for cmd, want := range map[*mpreg.Command]string{
			field: "> en{640 cat} {640 cat} [1 640]",
			words: "> cat{640 cat} {640 cat} []",
			first: "cat{0 } {0 cat} []",
		} {
			if got, err := mpreg.Get[string](resp, cmd); got != want || err != nil {
				t.Errorf("%s: got %q, %v, want %q", own.Name(), got, err, want)
			}
		}
	}
}

// TestPutInvalidPath: a place that can't be there is refused before anything is sent.
func TestPutInvalidPath(t *testing.T) {
	c := nodetest.Serve(t, mpreg.Config{}).Client()
	for place, want := range map[string]string{
		"imgae":           `has no field with the JSON name "imgae"`,
		"/args/1":         `argument "1" does not exist`,
		"/args/x":         `argument "x" does not exist`,
		"/args":           "want the name of a field",
		"/locs/0":         "pointer must begin with",
		"/kwargs/a/b":     `keyword argument "a" does not exist`,
		"/args/0/sizes/7": "index 7 is out of range for a list of length 1",
		"/args/0/sizes/x": `no object at "/sizes"`,
		"/args/0/lang/x":  `no object at "/lang"`,
		"/args/0/~2":      "",
	} {
		r := mpreg.NewRequest()
		r.Add("echo", putOptions{Sizes: []int{1}}).Put(place, r.Add("echo", 1))
		if _, err := c.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", place, err, want)
		}
	}
	other := mpreg.NewRequest().Add("echo", 1)
	for _, from := range []mpreg.Source{nil, (*mpreg.Command)(nil), (*mpreg.Ref)(nil), other, other.Field("x")} {
		r := mpreg.NewRequest()
		r.Add("echo", putOptions{}).Put("image", from)
		if _, err := c.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidRequest) {
			t.Errorf("%T: got %v, want invalid_request", from, err)
		}
	}
	r := mpreg.NewRequest()
	one := r.Add("echo", 1)
	r.Add("echo", putOptions{}).Put("image", one).Put("/args/0/image", one)
	if _, err := c.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("two results for a place: %v", err)
	}
	for place, want := range map[string]string{"/args/1/image": "inside another command's result", "/args/10/image": "is nil"} {
		r = mpreg.NewRequest()
		args := make([]any, 11)
		args[1] = r.Add("echo", putOptions{})
		r.Add("echo", args...).Put(place, r.Add("echo", 1))
		if _, err := c.Do(t.Context(), r); !errors.Is(err, mpreg.InvalidArgument) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", place, err, want)
		}
	}
}
