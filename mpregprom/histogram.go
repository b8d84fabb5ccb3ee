package mpregprom

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg/internal/observe"
)

// schema is the resolution of native histograms: 2^schema buckets per power of two.
const schema = 3

// cells partitions the number line at the bounds of both the classic and the native buckets, so
// that one increment updates both. A [prometheus.Histogram] updates them separately, which
// takes three times as long, and every call is recorded in three histograms.
type cells struct {
	classic []float64 // upper bounds, ascending
	bounds  []float64 // upper bounds of all cells but the last, ascending
	native  []int32   // the native bucket of each cell; the first cell is the zero bucket
	starts  []uint16  // by [cells.prefix]: the cell of the smallest number with this prefix
}

// newCells returns cells for classic buckets, and for native ones between 2^low, which is less
// than all classic bounds, and 2^high.
func newCells(low, high int, classic []float64) *cells {
	c := &cells{classic: classic, bounds: slices.Clone(classic)}
	bound := func(bucket int) float64 { return math.Exp2(float64(bucket) / (1 << schema)) }
	for bucket := low << schema; bucket <= high<<schema; bucket++ {
		c.bounds = append(c.bounds, bound(bucket))
	}
	slices.Sort(c.bounds)
	c.bounds = slices.Compact(c.bounds)
	bucket := low << schema
	for _, upper := range c.bounds {
		if upper > bound(bucket) {
			bucket++
		}
		c.native = append(c.native, int32(bucket))
	}
	c.native = append(c.native, int32(bucket+1))
	last := c.bounds[len(c.bounds)-1]
	for prefix := range c.prefix(last) + 1 {
		least := math.Float64frombits((math.Float64bits(c.bounds[0])>>mantissa + uint64(prefix)) << mantissa)
		cell, _ := slices.BinarySearch(c.bounds, least)
		c.starts = append(c.starts, uint16(cell))
	}
	return c
}

// mantissa is the number of low bits that a prefix drops. A prefix keeps the exponent and 4
// more bits, so it spans few cells.
const mantissa = 52 - 4

// prefix returns the high bits of v, relative to those of the first bound.
func (c *cells) prefix(v float64) int {
	return int(math.Float64bits(v)>>mantissa) - int(math.Float64bits(c.bounds[0])>>mantissa)
}

// find returns the cell of a number.
func (c *cells) find(v float64) int {
	cell := int(c.starts[min(max(c.prefix(v), 0), len(c.starts)-1)])
	for cell < len(c.bounds) && c.bounds[cell] < v {
		cell++
	}
	return cell
}

// histogram counts non-negative values. It is safe for concurrent use.
type histogram struct {
	cells *cells
	since time.Time
	parts observe.Striped[tally]
}

// A tally is a part of a histogram.
type tally struct {
	sum    atomic.Uint64           // the bits of a float64
	counts [maxCells]atomic.Uint64 // by cell
}

// maxCells is enough for durations, and makes a tally fill whole cache lines.
const maxCells = 335

func (c *cells) newHistogram() *histogram { return &histogram{cells: c, since: time.Now()} }

func (h *histogram) observe(v float64) {
	part := h.parts.Local()
	part.counts[h.cells.find(v)].Add(1)
	for {
		before := part.sum.Load()
		if part.sum.CompareAndSwap(before, math.Float64bits(math.Float64frombits(before)+v)) {
			return
		}
		h.parts.Spread()
	}
}

// totals returns the counts by cell, and the sum of the values.
func (h *histogram) totals() (counts []uint64, sum float64) {
	counts = make([]uint64, len(h.cells.native))
	for part := range h.parts.All() {
		sum += math.Float64frombits(part.sum.Load())
		for cell := range counts {
			counts[cell] += part.counts[cell].Load()
		}
	}
	return counts, sum
}

// count returns the number of values.
func (h *histogram) count() (total uint64) {
	counts, _ := h.totals()
	for _, n := range counts {
		total += n
	}
	return total
}

// read returns a snapshot in the Prometheus data model.
func (h *histogram) read() *dto.Histogram {
	c := h.cells
	counts, sum := h.totals()
	out := &dto.Histogram{
		CreatedTimestamp: timestamppb.New(h.since), SampleSum: new(sum),
		Schema: new(int32(schema)), ZeroThreshold: new(c.bounds[0]),
	}
	var total uint64
	var native buckets
	for cell, n := range counts {
		total += n
		if cell == 0 {
			out.ZeroCount = new(n)
		} else if n > 0 {
			native.add(c.native[cell], int64(n))
		}
		if cell < len(c.bounds) && slices.Contains(c.classic, c.bounds[cell]) {
			out.Bucket = append(out.Bucket, &dto.Bucket{UpperBound: new(c.bounds[cell]), CumulativeCount: new(total)})
		}
	}
	out.SampleCount = new(total)
	out.PositiveSpan, out.PositiveDelta = native.encode()
	return out
}

// buckets lists the non-empty native buckets in order.
type buckets []struct {
	index int32
	n     int64
}

func (b *buckets) add(index int32, n int64) {
	if last := len(*b) - 1; last >= 0 && (*b)[last].index == index {
		(*b)[last].n += n
		return
	}
	*b = append(*b, struct {
		index int32
		n     int64
	}{index, n})
}

// encode returns the buckets as contiguous spans and delta-encoded counts.
func (b buckets) encode() (spans []*dto.BucketSpan, deltas []int64) {
	next, before := int32(0), int64(0)
	for _, bucket := range b {
		if len(spans) == 0 || bucket.index != next {
			spans = append(spans, &dto.BucketSpan{Offset: new(bucket.index - next), Length: new(uint32(0))})
		}
		*spans[len(spans)-1].Length++
		deltas = append(deltas, bucket.n-before)
		next, before = bucket.index+1, bucket.n
	}
	return spans, deltas
}

// histogramMetric is a histogram with its name and labels.
type histogramMetric struct {
	*histogram
	desc   *prometheus.Desc
	labels []*dto.LabelPair
}

// Desc implements [prometheus.Metric].
func (m *histogramMetric) Desc() *prometheus.Desc { return m.desc }

// Write implements [prometheus.Metric].
func (m *histogramMetric) Write(out *dto.Metric) error {
	out.Label, out.Histogram = m.labels, m.read()
	return nil
}
