package wire

import "errors"

var errLossyMerge = errors.New("catalog has fields of a later version, which merging would lose")

// MergeParts returns the encoded catalog that is equivalent to parts, an encoded catalog followed
// by encoded deltas. It fails if a part is malformed or has anything that this version ignores, or
// if the result exceeds a limit.
func MergeParts(parts []string) (string, error) {
	var in tableReader
	catalog, err := in.catalog(parts[0])
	if err != nil {
		return "", err
	}
	deltas := make([]*Delta, len(parts)-1)
	for i, text := range parts[1:] {
		deltas[i], err = in.delta(text)
		if err != nil {
			return "", err
		}
	}
	if in.skipped {
		return "", errLossyMerge
	}
	merged, err := AppendCatalog(nil, catalog.Apply(MergeDeltas(deltas)))
	return string(merged), err
}
