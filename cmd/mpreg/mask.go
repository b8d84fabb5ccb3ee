package main

import "regexp"

var (
	urlUser  = regexp.MustCompile(`://[^/?]*@`)
	urlQuery = regexp.MustCompile(`\?[^,]+`)
)

// maskURLs masks the user information and the queries of comma-separated URLs. They may come from the environment,
// and reports end up in the logs of scripts.
func maskURLs(list string) string {
	return urlQuery.ReplaceAllString(urlUser.ReplaceAllString(list, "://…@"), "?…")
}
