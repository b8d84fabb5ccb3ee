package httpapi

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
)

// runOperationID is the ID of POST /run.
const runOperationID = "run"

var (
	// notInID matches what client generators cannot turn into an identifier.
	notInID = regexp.MustCompile(`[^\pL\p{Nd}_./:-]`)

	// droppedFromID matches what a generator may omit from an identifier, given a lower-case ID.
	droppedFromID = regexp.MustCompile(`[^a-z0-9]`)
)

// generatedName returns a key that is equal for IDs whose generated methods may have the same name.
func generatedName(id string) string {
	name := droppedFromID.ReplaceAllString(strings.ToLower(id), "")
	return strings.TrimSuffix(strings.TrimSuffix(name, "withresponse"), "withbody") // variants of oapi-codegen
}

// namedOperation is an OpenAPI operation and the name that its ID is derived from.
type namedOperation struct {
	method, name string
	operation    object
}

// assignIDs sets the ID of each operation to its name, as far as generators allow. Names that they would
// confuse, such as get_user and getUser, all get a suffix: if one kept its name, a new function could take
// over the generated method of another.
func assignIDs(operations []namedOperation) {
	ids, keys := make([]string, len(operations)), make([]string, len(operations))
	uses := map[string]int{runOperationID: 1}
	for i, o := range operations {
		ids[i] = notInID.ReplaceAllString(o.name, "_")
		if first := strings.ToLower(ids[i][:1]); first < "a" || first > "z" {
			ids[i] = "call_" + ids[i]
		}
		keys[i] = generatedName(ids[i])
		uses[keys[i]]++
	}
	for i, o := range operations {
		if uses[keys[i]] > 1 {
			ids[i] += fmt.Sprintf("_%08x", crc32.ChecksumIEEE([]byte(o.method+" "+o.name)))
		}
		o.operation["operationId"] = ids[i]
	}
}
