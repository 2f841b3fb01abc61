// Package control says what the lab can do with a cluster. Each backend lists that in one table of [Abilities], and its cluster has the
// interfaces that perform them, such as [Killer] and [Networker].
package control
