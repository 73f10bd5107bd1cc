# Makes a line of a table from the stacks that `perf script -F ip,sym` prints; without a name, the table's head.
# A sample counts for the first step that has a function anywhere in its stack.
function step(title, functions) {
  titles[++steps] = title
  patterns[steps] = functions
}

BEGIN {
  RS = ""
  step("socket in", "sock_read_iter")
  step("socket out", "sock_write_iter")
  step("new pages", "(folio_alloc|alloc_pages).*sys_pwrite")
  step("rest of `pwrite`", "sys_pwrite")
  step("flush", "sys_fdatasync|sys_fsync|sync_file_range")
  step("validation", "sekali/batch\\.")
  step("collector", "runtime\\.(gcBgMark|gcAssist|gcDrain|gcStart|bgsweep|bgscavenge)")
  step("sleep and wake", "runtime\\.(schedule|futex|netpoll|sysmon|usleep|wakep)|sys_(futex|epoll|nanosleep)")
  step("all else", ".")
}

{
  for (i = 1; $0 !~ patterns[i]; i++) {}
  samples[i]++
}

END {
  if (name == "") {
    printf "| load | s/GB | collections/GB |"
    for (i = 1; i <= steps; i++) printf " %s |", titles[i]
    printf "\n|---|---:|---:|"
    for (i = 1; i <= steps; i++) printf "---:|"
  } else if (NR == 0) {
    print "profile: perf took no samples" >"/dev/stderr"
    exit 1
  } else {
    printf "| %s | %.2f | %.1f |", name, NR / hertz / bytes * 1e9, collections / bytes * 1e9
    for (i = 1; i <= steps; i++) printf " %.1f %% |", 100 * samples[i] / NR
  }
  print ""
}
