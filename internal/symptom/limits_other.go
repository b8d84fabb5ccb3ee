//go:build !linux

package symptom

func descriptorLimit() int64 { return 0 }
