package mpregprom

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// TestHistogram: a histogram has the same buckets as one of the Prometheus library.
func TestHistogram(t *testing.T) {
	classic := []float64{0.001, 0.01, 0.125, 1, 10}
	c := newCells(-10, 5, classic)
	for _, n := range []int{0, 1, 10, 1000, 100_000} {
		ours := c.newHistogram()
		theirs := prometheus.NewHistogram(prometheus.HistogramOpts{
			Buckets: classic, NativeHistogramBucketFactor: 1.1, NativeHistogramZeroThreshold: math.Exp2(-10),
		})
		random := rand.New(rand.NewPCG(1, uint64(n)))
		for range n {
			v := math.Exp2(random.Float64()*17 - 12)
			if random.IntN(10) == 0 {
				v = []float64{0, 0.001, 0.125, 0.25, 1, 10, 32}[random.IntN(7)] // bounds
			}
			ours.observe(v)
			theirs.Observe(v)
		}
		var want dto.Metric
		if err := theirs.Write(&want); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(figures(want.GetHistogram()), figures(ours.read()), cmpopts.EquateApprox(1e-9, 0)); diff != "" {
			t.Errorf("%d values (-want +got):\n%s", n, diff)
		}
	}
}

// figures returns what a histogram says, however it is encoded.
func figures(h *dto.Histogram) map[string]any {
	classic, native := map[float64]uint64{}, map[int32]int64{}
	for _, b := range h.GetBucket() {
		classic[b.GetUpperBound()] = b.GetCumulativeCount()
	}
	index, n, deltas := int32(0), int64(0), h.GetPositiveDelta()
	for _, span := range h.GetPositiveSpan() {
		index += span.GetOffset()
		for range span.GetLength() {
			n += deltas[0]
			deltas = deltas[1:]
			if n > 0 {
				native[index] = n
			}
			index++
		}
	}
	return map[string]any{
		"classic": classic, "native": native, "schema": h.GetSchema(), "count": h.GetSampleCount(), "sum": h.GetSampleSum(),
		"zero": h.GetZeroCount(), "threshold": h.GetZeroThreshold(), "deltas": len(deltas),
	}
}

func BenchmarkObserve(b *testing.B) {
	c := newCells(-20, 17, prometheus.DefBuckets)
	h := c.newHistogram()
	theirs := prometheus.NewHistogram(prometheus.HistogramOpts{Buckets: prometheus.DefBuckets, NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100})
	for name, observe := range map[string]func(float64){"ours": h.observe, "theirs": theirs.Observe} {
		b.Run(name, func(b *testing.B) {
			b.RunParallel(func(pb *testing.PB) {
				random := rand.New(rand.NewPCG(1, 2))
				for pb.Next() {
					observe(1e-5 * (1 + random.Float64()))
				}
			})
		})
	}
}

func TestCellsFitTally(t *testing.T) {
	for _, c := range histogramCells {
		if len(c.native) > maxCells {
			t.Errorf("%d cells, but a tally has %d", len(c.native), maxCells)
		}
	}
}
