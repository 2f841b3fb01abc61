package virtual_test

import "testing"

// withAIO returns a program in Perl. It appends each line of `writes`, a text and the flags of pwritev2(2), to a page of its own with
// Linux AIO, and prints the result of each event. The numbers are those of io_setup, io_submit and io_getevents.
func withAIO(writes string) string {
	return `perl -e '$| = 1; open F, "+<a"; $c = pack "Q"; syscall 206, 1, $c; $c = unpack "Q", $c;
		for (` + writes + `) {
			($text, $flags) = split;
			$request = pack "QLLSSLpQqQLL", 0, 0, $flags, 1, 0, fileno F, $text, length $text, 8192 * $page++, 0, 0, 0;
			$list = pack "P", $request; $event = "\0" x 32;
			syscall 209, $c, 1, $list; syscall 208, $c, 1, 1, $event, 0;
			print +(unpack "QQq", $event)[2], "\n";
		}'`
}

func TestAPowerCutKeepsOnlyTheAIOWritesThatHadToBeDurable(t *testing.T) {
	text := `cd /mnt; grep -aos -e lost -e kept a && sleep 99; : > a; sync a .; ` + withAIO(`"lost 0", "kept 2"`) + `; sleep 99`
	expectLog(t, onDisk(text), losePower, "4\n4\nkept\n")
}

func TestTheEventOfAnAIOWriteHasTheErrorOfItsWriteOrItsFsync(t *testing.T) {
	text := `cd /mnt; : > a; sleep 15; ` + withAIO(`"one 2", "other 2"`) + `; sleep 99`
	for _, call := range []int{1, 2} {
		log, err := project(t, onDisk(text), failCall("db", call))
		if err != nil || log != "-5\n5\n" && log != "-28\n5\n" {
			t.Errorf("seed 1, call %d: the log is %q, and the error %v; want EIO or ENOSPC, and then 5 bytes", call, log, err)
		}
	}
}
