package main

import (
	"context"

	"github.com/mpreg/mpreg"
)

// Model is a least-squares line fitted to a dataset.
type Model struct {
	name             string // dataset name, also used as the loc
	rows             []row
	intercept, slope float64
}

type row struct{ x, y float64 }

// Prediction is what the function predict returns.
type Prediction struct {
	Value float64 `json:"value"`
	Model string  `json:"model"`
	Node  string  `json:"node"` // the node that ran the function
}

// newModel fits a line to rows. It needs at least two rows with different x.
func newModel(name string, rows []row) *Model {
	var x, y float64 // the means
	for _, r := range rows {
		x += r.x / float64(len(rows))
		y += r.y / float64(len(rows))
	}
	var xx, xy float64
	for _, r := range rows {
		xx += (r.x - x) * (r.x - x)
		xy += (r.x - x) * (r.y - y)
	}
	slope := xy / xx
	return &Model{name: name, rows: rows, slope: slope, intercept: y - slope*x}
}

// at returns the line's value at x.
func (m *Model) at(x float64) float64 { return m.intercept + m.slope*x }

// Predict is the function registered by the node that has the dataset.
func (m *Model) Predict(ctx context.Context, x float64) Prediction {
	return Prediction{Value: m.at(x), Model: m.name, Node: mpreg.InfoFromContext(ctx).Node}
}

// forbes1857 is the boiling point of water in °F and the air pressure in
// inches of mercury at 17 places in the Alps and in Scotland: J. D. Forbes,
// Transactions of the Royal Society of Edinburgh 21, 1857.
var forbes1857 = []row{
	{194.5, 20.79}, {194.3, 20.79}, {197.9, 22.40}, {198.4, 22.67}, {199.4, 23.15},
	{199.9, 23.35}, {200.9, 23.89}, {201.1, 23.99}, {201.4, 24.02}, {201.3, 24.01},
	{203.6, 25.14}, {204.6, 26.57}, {209.5, 28.49}, {208.6, 27.76}, {210.7, 29.04},
	{211.9, 29.88}, {212.2, 30.06},
}

// hubble1929 is the distance in Mpc and the radial velocity in km/s of 24
// galaxies: E. Hubble, Proceedings of the National Academy of Sciences 15, 1929.
var hubble1929 = []row{
	{0.032, 170}, {0.034, 290}, {0.214, -130}, {0.263, -70}, {0.275, -185}, {0.275, -220},
	{0.45, 200}, {0.5, 290}, {0.5, 270}, {0.63, 200}, {0.8, 300}, {0.9, -30}, {0.9, 650},
	{0.9, 150}, {0.9, 500}, {1.0, 920}, {1.1, 450}, {1.1, 500}, {1.4, 500}, {1.7, 960},
	{2.0, 500}, {2.0, 850}, {2.0, 800}, {2.0, 1090},
}
