package backup

// Sample is a small image.
var Sample = sample

// With returns an image that has one more file.
func (f files) With(name, content string) Image { return append(files{{name, content}}, f...) }

// All yields the name and the content of each file.
func (f files) All(yield func(name, content string) bool) {
	for _, x := range f {
		if !yield(x.name, x.content) {
			return
		}
	}
}
