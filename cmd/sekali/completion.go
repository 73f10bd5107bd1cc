package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/willabides/kongplete"
)

// completionCmd prints a shell's completion script. The script asks this same command for the candidates, so it stays
// right when the binary is replaced.
type completionCmd struct {
	Shell string `arg:"" name:"shell" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
	Line  bool   `name:"line" hidden:"" help:"Print the candidates for the command line in COMP_LINE."`
}

// Where there is no candidate, each script falls back to file names.
var completionScripts = map[string]string{
	"bash": `_sekali() {
  mapfile -t COMPREPLY < <(COMP_LINE="${COMP_LINE:0:COMP_POINT}" COMP_POINT= "$1" completion bash --line 2>/dev/null)
}
complete -o default -F _sekali sekali
`,
	"zsh": `#compdef sekali
_sekali() {
  local -a found
  found=(${(f)"$(COMP_LINE="${words[1,CURRENT-1]} $PREFIX" ${~words[1]} completion zsh --line 2>/dev/null)"})
  if (( $#found )); then compset -P '-*='; compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _sekali ]]; then _sekali "$@"; else compdef _sekali sekali; fi
`,
	"fish": `function __sekali_complete
    set -lx COMP_LINE (commandline -cp)
    set -l found (sekali completion fish --line 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path (commandline -ct)
    end
end
complete -c sekali -f -a '(__sekali_complete)'
`,
}

// Help implements kong.HelpProvider.
func (c *completionCmd) Help() string {
	return `Add the line for your shell to its startup file:

    source <(sekali completion bash)    # ~/.bashrc
    source <(sekali completion zsh)     # ~/.zshrc, after compinit
    sekali completion fish | source     # ~/.config/fish/config.fish`
}

// Run prints the script, or the candidates.
func (c *completionCmd) Run(io streams) error {
	if !c.Line {
		_, err := fmt.Fprint(io.out, completionScripts[c.Shell])
		return err
	}

	if os.Getenv("COMP_LINE") == "" {
		return errors.New("--line needs the command line in COMP_LINE")
	}
	parser, err := newParser(&cli{}, io, func(int) {})
	if err != nil {
		return err
	}
	kongplete.Complete(parser, kongplete.WithErrorHandler(func(e error) { err = e }))
	return err
}
