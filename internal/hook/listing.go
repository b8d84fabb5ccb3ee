package hook

import "context"

// ListingPrefix returns a view of client, both of type *mpreg.Client, whose listings may omit the functions without a
// prefix. Package mpreg sets it, because only that package knows whether the header for this could make a call fail.
var ListingPrefix func(ctx context.Context, client any, prefix string) any
