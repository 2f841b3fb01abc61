// Package retest decides whether a changed program has lost a bug. Almost any change gives another run of the same seed, so one PASS shows
// little. A hunt therefore measures how often other seeds show a finding, and stores this beside its run. `raftlab replay` then tries the
// changed program until luck no longer explains its passes:
//
//	for s := test.Next(); s != nil; s = test.Next() {
//		// execute s.Run with another seed, and count it in s.Now or s.Missed
//	}
//	fixed := test.Convinces()
//
// # The rules
//
//  1. The test runs the original schedule and, if a hunt has shrunk it, the shrunk one. Each gets at least five seeds.
//  2. One try with the symptom fails the test. So does a symptom that is too vague to tell from it, such as missed-write.
//  3. A try without the symptom is a pass only if it comes as far as the failed run did (needs.go). Each type of fault that was verified
//     before the violation must be verified again, and each plan must meet the conditions that it had met by then. If the finding is a
//     stall, a try that another failure has ended early is no pass.
//  4. The finding is gone if a program with the bug would pass so many tries in at most 1 of 500 tests. If the unfixed program cannot be
//     run and no hunt has measured it, the test assumes that one try in three fails, and asks for 74 passes.
//  5. If the schedule names a disk call by its number, the test also tries the numbers up to 16 away (shift.go). `raftlab run --schedule`
//     never does.
//
// If no hunt has measured the rate, the test first runs the unfixed store. The lines of these tries begin with the word before.
package retest
