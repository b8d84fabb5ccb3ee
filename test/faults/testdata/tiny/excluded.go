//go:build never

package tiny

func Excluded() { calls++ }
