//go:build !race && !mpregpoison

package poison

// Enabled reports whether poison mode is on.
const Enabled = false
