package wire

// Crashes tells the node that runs a command how many more of its workers the command may cost.
type Crashes struct {
	Count  uint8 // workers that have crashed during its earlier attempts
	Hedged bool  // another attempt may run at the same time, so this one must end with its first crash
}
