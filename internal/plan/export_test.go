package plan

// MaxReferences exposes the limit to external tests.
const MaxReferences = maxReferences
