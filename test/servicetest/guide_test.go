package servicetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type guide struct {
	mu       sync.Mutex
	bookings []Booking
}

func (g *guide) Book(_ context.Context, order Order) (Booking, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.bookings = []Booking{{Entity{1}, Order{Show: 35}}, {Entity{2}, order}}
	return g.bookings[1], nil
}

func (g *guide) Mine(context.Context) ([]Booking, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.bookings, nil
}

func (*guide) Show(_ context.Context, id ShowID) (Show, error) {
	return Show{Entity{int(id)}, 10 * int(id)}, nil
}
func (*guide) Decode(_ context.Context, raw []byte) (*Image, error)    { return &Image{raw}, nil }
func (*guide) Load(_ context.Context, name string) (*Image, error)     { return &Image{[]byte(name)}, nil }
func (*guide) Ads(context.Context, string) ([]string, error)           { return nil, errLost }
func (*guide) Rank(_ context.Context, hits [][]string) (string, error) { return fmt.Sprint(hits), nil }
func (*guide) Shards(context.Context) (int, error)                     { return 2, nil }
func (*guide) Count(_ context.Context, file File) (int, error)         { return file.Lines, nil }
func (*guide) Length(_ context.Context, path string) (int, error)      { return len(path), nil }

func (*guide) Classify(_ context.Context, image *Image) (Class, error) {
	return Class{Label: strings.ToUpper(string(image.Pixels))}, nil
}

func (*guide) Caption(_ context.Context, label string, image *Image) (string, error) {
	return label + ":" + string(image.Pixels), nil
}

func (*guide) Describe(_ context.Context, o Options) (string, error) {
	return o.Lang + ":" + string(o.Image.Pixels), nil
}

func (*guide) Search(ctx context.Context, query string) ([]string, error) {
	shard := mpreg.InfoFromContext(ctx).Shard
	if query == "fail" && shard == "shard=1" {
		return nil, errLost
	}
	return []string{query + shard}, nil
}

func (*guide) Page(_ context.Context, hits, ads []string) (string, error) {
	return fmt.Sprint(hits, ads, ads == nil), nil
}

func (*guide) List(_ context.Context, dir string) ([]File, error) {
	if dir == "" {
		return nil, nil
	}
	return []File{{dir + "/a", 3}, {dir + "/bc", 4}}, nil
}

func (g *guide) Folder(ctx context.Context, dir string) (Folder, error) {
	items, err := g.List(ctx, dir)
	return Folder{items}, err
}

func (*guide) Merge(_ context.Context, counts []int) (total int, _ error) {
	for _, count := range counts {
		total = 10*total + count // which shows their order
	}
	return total, nil
}

func (g *guide) MergeStream(ctx context.Context, counts iter.Seq2[int, error]) (int, error) {
	var list []int
	for count, err := range counts {
		if err != nil {
			return 0, err
		}
		list = append(list, count)
	}
	return g.Merge(ctx, list)
}

// guideCases has each example of docs/guides/call-graphs.md, with the result of the direct calls.
var guideCases = map[string]graphCase{
	"first example": gives([]Show{{Entity{35}, 350}, {Entity{39}, 390}}, func(r *request) *command {
		booked := GuideBook.Add(r, Order{Show: 39, Seats: 2})
		bookings := GuideMine.Add(r).After(booked)
		return GuideShow.Add(r, bookings.Each().Field("show_id"))
	}),
	"wrong type": fails[Show](`args[0], from command "guide.Book": have servicetest.Booking, want servicetest.ShowID`, func(r *request) *command {
		return GuideShow.Add(r, GuideBook.Add(r, Order{}))
	}),
	"one field": gives("CAT:cat", func(r *request) *command {
		img := GuideDecode.Add(r, []byte("cat"))
		return GuideCaption.Add(r, GuideClassify.Add(r, img).Field("label"), img)
	}),
	"omitted field": gives(":", func(r *request) *command {
		img := GuideDecode.Add(r, []byte{})
		return GuideCaption.Add(r, GuideClassify.Add(r, img).Field("label"), img)
	}),
	"a path": gives(7, func(r *request) *command {
		return GuideLength.Add(r, GuideFolder.Add(r, "logs").Field("items", 1, "path"))
	}),
	"Put": gives("en:party.jpg", func(r *request) *command {
		return GuideDescribe.Add(r, Options{Lang: "en"}).Put("image", GuideLoad.Add(r, "party.jpg"))
	}),
	"Put with a pointer": gives("en:party.jpg", func(r *request) *command {
		return GuideDescribe.Add(r, Options{Lang: "en"}).Put("/args/0/image", GuideLoad.Add(r, "party.jpg"))
	}),
	"Return": gives(&Image{[]byte("cat")}, func(r *request) *command {
		img := GuideDecode.Add(r, []byte("cat")).Named("image")
		GuideClassify.Add(r.Return(img), img)
		return img
	}),
	"Optional": gives("[go] [] false", func(r *request) *command {
		return GuidePage.Add(r, GuideSearch.Add(r, "go"), GuideAds.Add(r, "go").Optional(50*time.Millisecond, []string{}))
	}),
	"every shard": gives("[[goshard=0] [goshard=1]]", func(r *request) *command {
		return GuideRank.Add(r, GuideSearch.Add(r, "go").AtEach("shard=*").RequireShards(2))
	}),
	"partial answer": gives([][]string{{"failshard=0"}, {}}, func(r *request) *command {
		return GuideSearch.Add(r, "fail").AtEach("shard=*").Optional(30*time.Second, []string{})
	}),
	"Each": gives(34, func(r *request) *command {
		return GuideMerge.Add(r, GuideCount.Add(r, GuideList.Add(r, "logs").Each()))
	}),
	"Each of null":             gives([]int{}, func(r *request) *command { return GuideCount.Add(r, GuideList.Add(r, "").Each()) }),
	"field of each":            gives([]int{6, 7}, func(r *request) *command { return GuideLength.Add(r, GuideList.Add(r, "logs").Each().Field("path")) }),
	"Each of a field":          gives([]int{3, 4}, func(r *request) *command { return GuideCount.Add(r, GuideFolder.Add(r, "logs").Field("items").Each()) }),
	"Each of an omitted field": gives([]int{}, func(r *request) *command { return GuideCount.Add(r, GuideFolder.Add(r, "").Field("items").Each()) }),
	"merge of a stream": gives(34, func(r *request) *command {
		return GuideMergeStream.Add(r, GuideCount.Add(r, GuideList.Add(r, "logs").Each()))
	}),
	"number of shards": func(t *testing.T, c *mpreg.Client) {
		n, err := mpreg.Call[int](t.Context(), c, "guide.Shards")
		wantEqual(t, "Call", []any{n, err}, []any{2, nil})
	},
	"CallAll": func(t *testing.T, c *mpreg.Client) {
		var got []any
		for reply, err := range mpreg.CallAll[int](t.Context(), c, "guide.Shards") {
			got = append(got, reply.Value, err)
		}
		wantEqual(t, "the replies", got, []any{2, nil, 2, nil})
	},
	"progress events": func(t *testing.T, c *mpreg.Client) {
		var events []string
		progress := mpreg.OnEvent(func(e mpreg.Event) { events = append(events, fmt.Sprint(e.Kind, " ", e.Command)) })
		gives(Class{Label: "CAT"}, func(r *request) *command { return GuideClassify.Add(r, GuideLoad.Add(r, "cat")) })(t, c.With(progress))
		wantEqual(t, "an event", slices.Contains(events, "finished guide.Load"), true)
	},
	"Explain": func(t *testing.T, c *mpreg.Client) {
		r := mpreg.NewRequest()
		GuideRank.Add(r, GuideSearch.Add(r, "go").AtEach("shard=*").RequireShards(1))
		placements, err := c.Explain(t.Context(), r)
		testkit.Must(t, err)
		wantEqual(t, "the last command", placements[len(placements)-1].After, []string{"guide.Search"})
	},
}

func TestExamplesOfTheGraphGuide(t *testing.T) {
	for name, test := range guideCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				impl := new(guide)
				c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					return errors.Join(RegisterGuide(s, impl), s.SetResources(fmt.Sprint("shard=", i)))
				}))
				c.WaitConverged()
				for _, client := range []*mpreg.Client{c.Node(0).Client(), c.Node(1).Server().Client()} {
					test(t, client)
					test(t, client.With(mpreg.UseCodec(codec.CBOR{})))
				}
			})
		})
	}
}
