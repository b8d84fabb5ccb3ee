package baseline

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A savedError is a registered error that callers may test for.
type savedError struct {
	apperr.Identity
	data *contract.Contract // of a function that returns the error's fields
}

func identity(e contract.Error) apperr.Identity {
	return apperr.Identity{Code: rpcerr.Code(e.Code), Package: e.Package, Name: e.Name}
}

// errorsIn returns the errors that the nodes have registered. known is false if a node does not say.
func errorsIn(reports []contract.Report) (_ []contract.Error, known bool) {
	var lists []json.RawMessage
	known = len(reports) > 0
	for _, r := range reports {
		known = known && r.Err == nil
		for _, d := range r.Descriptions {
			lists, known = append(lists, d.Errors), known && d.Errors != nil
		}
	}
	return contract.ErrorsOf(lists), known
}

// compareErrors reports the errors that callers would no longer recognize, or would take for others.
func compareErrors(saved []savedError, reports []contract.Report) (list []Problem) {
	current, known := errorsIn(reports)
	for _, old := range saved {
		subject := fmt.Sprintf("error %d %q", old.Code, old.Name)
		isSaved := func(e contract.Error) bool {
			return slices.ContainsFunc(saved, func(s savedError) bool { return s.Identity == identity(e) })
		}
		var differences []contract.Difference
		found := false
		for _, e := range current {
			switch id := identity(e); {
			case id != old.Identity && isSaved(e): // another team's
			case id.Matches(old.Identity):
				found = true
				differences = append(differences, old.data.Compare(&contract.Description{Result: e.Data, Extension: detailed}).Differences...)
			case id.Name == old.Name && id.Package == old.Package:
				found = true
				differences = append(differences, contract.Difference{Problem: fmt.Sprintf("callers expect this code, but the error now has %d", e.Code)})
			}
		}
		if !found && known {
			differences = append(differences, contract.Difference{Problem: "callers would no longer match it: it is not registered, or has both another name and another package"})
		}
		for _, d := range slices.Compact(differences) {
			if d.Field != "" {
				d.Field = "data" + d.Field[len("result"):]
			}
			list = append(list, Problem{Error: subject, Field: d.Field, Message: d.Problem})
		}
	}
	return list
}

var detailed = contract.Extension{Detailed: true}
