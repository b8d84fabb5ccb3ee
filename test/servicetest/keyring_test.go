package servicetest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"iter"
	"strings"
	"sync"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
)

type keyring struct {
	Keyring

	submit func(*KeyJob)
}

func (k keyring) register(s *mpreg.Server) error { return RegisterKeyring(s, k) }

func signingKey(id string, seed byte) jose.JSONWebKey {
	return jose.JSONWebKey{KeyID: id, Key: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))}
}

func (keyring) Echo(_ context.Context, keys jose.JSONWebKeySet) ([]jose.JSONWebKey, error) {
	return keys.Keys, nil
}

func (keyring) Rotate(_ context.Context, keys []*jose.JSONWebKey, after map[string]int) error {
	for _, key := range keys {
		switch key.KeyID {
		case "old", "":
			*key = signingKey("new", 2)
		case "revoked":
			*key = jose.JSONWebKey{}
		}
	}
	after["calls"]++
	return nil
}

func (k keyring) Submit(_ context.Context, job *KeyJob) error {
	k.submit(job)
	return nil
}

func wantKey(t *testing.T, got, want jose.JSONWebKey) {
	t.Helper()
	wantEqual(t, "the key", []any{got.KeyID, got.Key}, []any{want.KeyID, want.Key})
}

func TestStructOfLibraryIsSentByItsMethods(t *testing.T) {
	inBothLayouts(t, keyring{}.register, func(ctx context.Context, t *testing.T) {
		keys := []jose.JSONWebKey{signingKey("a", 1), {}}
		got, err := KeyringClient{}.Echo(ctx, jose.JSONWebKeySet{Keys: keys})
		testkit.Must(t, err)
		for i := range keys {
			wantKey(t, got[i], keys[i])
		}
		_, err = KeyringClient{}.Echo(ctx, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: 1}}})
		wantText(t, err, "unknown key type")
	})
}

func TestChangesToStructOfLibrary(t *testing.T) {
	inBothLayouts(t, keyring{}.register, func(ctx context.Context, t *testing.T) {
		kept, old, empty, revoked := signingKey("kept", 1), signingKey("old", 1), jose.JSONWebKey{}, signingKey("revoked", 1)
		before, after := kept, map[string]int{}
		testkit.Must(t, KeyringClient{}.Rotate(ctx, []*jose.JSONWebKey{&kept, &old, &empty, &revoked}, after))
		wantEqual(t, "the unchanged key", kept, before)
		wantKey(t, old, signingKey("new", 2))
		wantKey(t, empty, signingKey("new", 2))
		wantKey(t, revoked, jose.JSONWebKey{})
		wantEqual(t, "the next argument", after, map[string]int{"calls": 1})
	})
}

// The race detector finds any read of a job after its call, and any memory that a later call reuses.
func TestReadOnlyArgumentBelongsToTheMethod(t *testing.T) {
	var workers sync.WaitGroup
	var jobs []*KeyJob
	var lock sync.Mutex
	submit := func(job *KeyJob) {
		lock.Lock()
		defer lock.Unlock()
		jobs = append(jobs, job)
		workers.Go(func() {
			job.Labels["inner"].(map[string]any)["state"] = "done"
			job.Seed[0]++
			job.Sizes[0]++
		})
	}
	newJob := func(n int, state string) *KeyJob {
		labels := map[string]any{"inner": map[string]any{"state": state}}
		return &KeyJob{Labels: labels, Seed: bytes.Repeat([]byte{byte(n)}, 5000), Sizes: []int{n}}
	}
	inBothLayouts(t, keyring{submit: submit}.register, func(ctx context.Context, t *testing.T) {
		workers, jobs = sync.WaitGroup{}, nil
		for n := range 50 {
			job := newJob(n, "new")
			testkit.Must(t, KeyringClient{}.Submit(ctx, job))
			wantEqual(t, "the caller's job", job, newJob(n, "new"))
		}
		lock.Lock()
		defer lock.Unlock()
		workers.Wait()
		for n, job := range jobs {
			want := newJob(n, "done")
			want.Seed[0]++
			want.Sizes[0]++
			wantEqual(t, "the provider's job", job, want)
		}
	})
}

func TestCheckComparesConstants(t *testing.T) {
	inBothLayouts(t, keyring{}.register, func(ctx context.Context, t *testing.T) {
		testkit.Must(t, KeyringCount.Check(ctx, mpreg.FromContext(ctx)))
		testkit.Must(t, KeyringUses.Check(ctx, mpreg.FromContext(ctx)))
	})

	type KeyUse uint64 // as another release declares it
	exact.DeclareConstants(map[string]KeyUse{"Signing": 0, "Sealing": 2})
	type uses = iter.Seq2[KeyUse, error]
	const (
		count  = mpreg.Def[func(context.Context, uses) (map[KeyUse]int, error)](KeyringCount)
		stream = mpreg.Def[func(context.Context) uses](KeyringUses)
	)
	declareDef(count, "uses;result")
	declareDef(stream, ";result")
	inBothLayouts(t, keyring{}.register, func(ctx context.Context, t *testing.T) {
		const problem = ": the constant Sealing of servicetest.KeyUse is 2 for callers, but 1"
		err := count.Check(ctx, mpreg.FromContext(ctx))
		wantText(t, err, "args[0]"+problem)
		wantText(t, err, "result"+problem)
		wantText(t, stream.Check(ctx, mpreg.FromContext(ctx)), "result"+problem)
	})
}

func TestOnlySchemasWithEnumsHaveConstants(t *testing.T) {
	inBothLayouts(t, keyring{}.register, func(ctx context.Context, t *testing.T) {
		for name, want := range map[string]bool{string(KeyringUses): true, string(KeyringEcho): false} {
			list, err := mpreg.Call[[]mpreg.Description](ctx, mpreg.FromContext(ctx), "mpreg.describe", name)
			testkit.Must(t, err)
			wantEqual(t, "whether "+name+" has constants", strings.Contains(string(list[0].Result), "x-constants"), want)
		}
	})
}
