// TestStubsConform adds this file to test/conformance.

package conformance_test

import "github.com/mpreg/mpreg/test/integrations/stubs"

func init() { grpcStubs = stubs.Adapter{} }
