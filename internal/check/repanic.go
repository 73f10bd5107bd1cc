package check

// Repanic goes on with a panic that was recovered on another goroutine.
func Repanic(recovered any) { panic(recovered) }
