package health

import "math"

// minEvidence is the log-likelihood ratio from which two shares differ. Chance reaches it in about one of 250,000
// comparisons, and a cluster makes several each second.
const minEvidence = 10

// A Share is the number of calls with some outcome, among all calls.
type Share struct{ Part, Whole float64 }

// Ratio returns a fraction between 0 and 1, which is 0 without calls.
func (s Share) Ratio() float64 {
	if s.Whole <= 0 {
		return 0
	}
	return min(s.Part/s.Whole, 1)
}

// Plus returns the share of the calls of both.
func (s Share) Plus(other Share) Share { return Share{s.Part + other.Part, s.Whole + other.Whole} }

// Minus returns the share without the calls of other.
func (s Share) Minus(other Share) Share { return Share{s.Part - other.Part, s.Whole - other.Whole} }

// Exceeds reports whether s is higher than usual by more than chance explains, according to a G-test. No fixed margin
// suits both ten calls and ten thousand.
func (s Share) Exceeds(usual Share) bool {
	evidence := s.logLikelihood() + usual.logLikelihood() - s.Plus(usual).logLikelihood()
	return s.Ratio() > usual.Ratio() && evidence >= minEvidence
}

func (s Share) logLikelihood() float64 {
	p := s.Ratio()
	if p <= 0 || p >= 1 {
		return 0
	}
	return s.Whole * (p*math.Log(p) + (1-p)*math.Log(1-p))
}
