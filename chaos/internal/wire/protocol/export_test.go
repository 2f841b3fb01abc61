package protocol

// FeedWithoutRecovery lets the fuzz test see the panics that Feed would hide.
var FeedWithoutRecovery = (*Conn).feed
