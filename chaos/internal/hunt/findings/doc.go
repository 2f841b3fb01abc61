// Package findings groups the failed runs of a cluster. It has no lock, no clock and no files, so a saved hunt can be grouped again.
//
// The rule is this:
//
//  1. One identity is one finding: see failure.Compare. The runs that show it under other faults, settings or workloads, or at a node in
//     another role, are its variants.
//  2. A wait is a consequence if it follows from another symptom of its run: see failure.Failure.CauseOf. So is a symptom without a
//     finding if damaged data explains it, or if the first run of another finding had both.
//  3. The other symptoms of a run begin one new finding together, but a panic never shares one with another violation of safety.
//  4. A symptom that names its bug, such as a stale read or the assertion of a dead node, follows from no other symptom of its run.
//  5. A vague symptom of a history counts for a confirmed finding with a precise one, if there is any.
//  6. The panics that net/http swallows in one function are one finding, with the damage that follows them.
//  7. Different replicas count for a lost write whose run has them too, with the same faults and a common likely cause.
//  8. A run counts for a finding with another symptom if it has the conditions of that finding, and the evidence of both leaves only the
//     same cause. The finding then lists this symptom, and keeps the run.
//
// A symptom is a failed check, or a kind of violation within a check: see package failure. A consequence is only a guess about one run.
// As soon as a run shows it without its cause, it gets a finding of its own. A finding that needs no fault can appear in any run, so it
// has only the consequences that it shows without faults: see Set.Narrow. So one bug does not make a finding for each check that it fails,
// and a frequent bug hides no other symptom. Two bugs with the same symptom are variants of one finding. A variant whose violation turns
// out to be that of another finding counts for this one: see Set.Transfer.
//
// A hunt takes each failed run apart, and adds each part:
//
//	for _, part := range set.Split(symptoms) {
//		variant, placement := set.Add(part, run)
//	}
//
// A variant stands for each run that has at least its conditions, so such a run is only counted. Shrinking takes conditions away, and
// Set.Merge then removes the variants for which another one stands. The mildest variant is the example, which the user sees first.
// A storm that is not shrunk has nearly all conditions, so it stays a variant of its own, unless it shows the same likely cause.
//
// Whether a variant counts against the system is another question. Package clusterhunt answers it, and this package only reads the Status.
package findings
