package suite

import (
	"fmt"

	"example.com/tiny"
)

func Example() {
	fmt.Println(tiny.ForOtherSuite())
	// Output: 1
}
