// Package confirm tells what a command would take from the groups and queues that read a topic, and asks the person at
// the terminal whether to go on. It only advises: what it has seen may be out of date by the time of the answer, and
// only a topic's protection is enforced by the broker.
package confirm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// shownMax keeps the question on one screen.
const shownMax = 20

// ErrDeclined is any answer but yes.
var ErrDeclined = errors.New("nothing was changed; to go on without the question, add --yes")

// Show prints the losses.
func Show(out io.Writer, losses []string) {
	for _, loss := range losses[:min(len(losses), shownMax)] {
		fmt.Fprintln(out, loss)
	}
	if more := len(losses) - shownMax; more > 0 {
		fmt.Fprintf(out, "and %d more; see: sekali group describe\n", more)
	}
}

// Ask shows the losses and waits for a yes. Without any it asks nothing.
func Ask(in io.Reader, out io.Writer, losses []string) error {
	if len(losses) == 0 {
		return nil
	}

	Show(out, losses)
	fmt.Fprint(out, "Go on? Type yes: ")

	answer, err := bufio.NewReader(in).ReadString('\n')
	if err != nil {
		fmt.Fprintln(out)
	}
	if !strings.EqualFold(strings.TrimSpace(answer), "yes") {
		return ErrDeclined
	}
	return nil
}
