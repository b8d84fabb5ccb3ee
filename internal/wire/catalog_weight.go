package wire

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
)

// A Weight is the share of the calls that a node asks for, in hundredths of a percent, plus 1. The zero value means that
// the node has no weight, which differs from a share of 0%.
type Weight uint16

// tagWeight is the TLV of a catalog that holds its weight. A delta has none.
const tagWeight = 13

// fullShare is 100% in hundredths of a percent.
const fullShare = 100 * 100

// ParseWeight parses a percentage such as "10%", or "" for no weight. The sign is required except in "0", because 1
// could mean a hundredth or all of the calls.
func ParseWeight(text string) (Weight, error) {
	if text == "" {
		return 0, nil
	}
	// The expression is compiled here, so that programs without a weight do not pay for it at startup.
	if match := regexp.MustCompile(`^(?:0|(\d+(?:\.\d\d?)?)%)$`).FindStringSubmatch(text); match != nil {
		if percent, _ := strconv.ParseFloat(match[1], 64); percent <= 100 { // "0" has no submatch, which yields 0
			return Weight(math.Round(100*percent)) + 1, nil
		}
	}
	return 0, fmt.Errorf("invalid weight %q: use a percentage from 0%% to 100%% with at most two decimals, such as 10%%, or an empty value for none", text)
}

// Share returns the weight as a fraction from 0 to 1, or 0 if there is none.
func (w Weight) Share() float64 { return float64(max(w, 1)-1) / fullShare }

// String is the inverse of [ParseWeight].
func (w Weight) String() string {
	if w == 0 {
		return ""
	}
	return fmt.Sprint(float64(w-1)/100, "%")
}

// weight writes a TLV for w, unless that is the zero value.
func (t *tableWriter) weight(w Weight) {
	if start := len(t.body); w != 0 {
		t.uvarint(int(w - 1))
		t.moveToTLV(tagWeight, start)
	}
}

func (d *tableReader) weight() Weight { return Weight(min(d.uvarint("weight"), fullShare)) + 1 }
