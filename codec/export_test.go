package codec

// DecodeJSON is the way in which JSON decodes into types that are not on the fast path.
func DecodeJSON(data []byte, v any, argument bool) error {
	mode := modeLenient
	if argument {
		mode = modeArgument
	}
	return decodeJSON(data, v, mode)
}
