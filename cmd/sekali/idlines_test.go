package main

import "testing"

// Naming another line would have the user give a new id to a record that is stored already.
func TestProduceNamesTheLineOfARejectedID(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--dedup", "1h", "--set", "sekali.dedup.require.id=true",
		"--set", "sekali.dedup.max.ids=5")
	x.feeds("a:1\nb:2\n", exitOK, sendKeys)
	x.feeds("a:1\na:1\nb:other\nc:3\n", exitFailed, sendKeys, "pay: line 3:", "at offset 1")
	x.feeds("c:3\nd:4\nc:other\n", exitFailed, sendKeys+" --transaction", "pay: line 3:", "other content")
	withID := `{"key":"a","value":"1","headers":[{"key":"message-id","value":"a"}]}` + "\n"
	x.feeds(withID+withID+`{"value":"9"}`+"\n", exitFailed, "produce pay --json", "pay: line 3:", "lacks the header")
	x.prints("consume pay -e", "1 2")
}
