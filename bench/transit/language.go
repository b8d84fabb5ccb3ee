package transit

import (
	"context"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// languageKey is the metadata entry that every call carries.
const languageKey = "x-language"

// language holds the translated texts.
type language struct {
	tag      string
	stations []string // names, by ID
	alerts   []string
}

var languages = map[string]*language{
	"en": newLanguage("en", "Market Street ",
		"The lift to the southern platforms is out of service until further notice.",
		"Buses replace all trains after 22:00 because of track work.",
		"Expect crowded trains before and after tonight's match."),
	"de": newLanguage("de", "Marktstraße ",
		"Der Aufzug zu den südlichen Bahnsteigen ist bis auf Weiteres außer Betrieb.",
		"Wegen Gleisarbeiten fahren ab 22:00 Uhr Busse statt Bahnen.",
		"Vor und nach dem heutigen Spiel ist mit vollen Zügen zu rechnen."),
}

func newLanguage(tag, street string, alerts ...string) *language {
	l := &language{tag: tag, alerts: alerts}
	for id := range stationCount {
		l.stations = append(l.stations, street+strconv.Itoa(id))
	}
	return l
}

// withLanguage returns a context whose calls carry the language.
func withLanguage(ctx context.Context, tag string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, languageKey, tag)
}

// checkCall returns the caller's language. It rejects a call without a deadline or a language, so
// that a library cannot save time by dropping them.
func checkCall(ctx context.Context) (*language, error) {
	if _, ok := ctx.Deadline(); !ok {
		return nil, status.Error(codes.InvalidArgument, "the call has no deadline")
	}
	tags := metadata.ValueFromIncomingContext(ctx, languageKey)
	if len(tags) != 1 || languages[tags[0]] == nil {
		return nil, status.Errorf(codes.InvalidArgument, "%s is %q, want one supported language", languageKey, tags)
	}
	return languages[tags[0]], nil
}
