package fronttag

import "github.com/twmb/franz-go/pkg/kmsg"

// withheldTag lets a client tell what does not exist from what it may not describe.
const withheldTag = 1090

// AskWithheld asks, in a ListGroups or a ListTransactions request, whether ACLs have kept anything off the list. In a
// group of an OffsetFetch or a DescribeShareGroupOffsets request for all topics, it asks that about the group's topics.
func AskWithheld(request *kmsg.Tags) { request.Set(withheldTag, nil) }

// AnswerWithheld sets the tag in the response, if the request has asked.
func AnswerWithheld(request, response *kmsg.Tags, withheld bool) {
	if _, asked := findNumber(request, withheldTag); !asked {
		return
	}

	answer := []byte{0}
	if withheld {
		answer[0] = 1
	}
	response.Set(withheldTag, answer)
}

// Withheld reads the answer. A node of 0.8.0 or earlier gives none.
func Withheld(response *kmsg.Tags) (withheld, answered bool) {
	b, _ := findNumber(response, withheldTag)
	return len(b) == 1 && b[0] == 1, len(b) == 1
}
