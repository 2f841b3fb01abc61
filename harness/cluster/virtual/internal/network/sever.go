package network

import "io"

// sever reports whether a fault has broken the connection, now or earlier. The chunk is then not sent, or only its beginning.
func (c *Conn) sever(k chunk) bool {
	if k.over == nil && !c.severed {
		rest, how := c.breaks(k.bytes)
		if how == nil {
			return false
		}

		c.severed = true
		c.peer.severed = true
		if tap := c.host.net.tap; tap != nil {
			tap.show(c, chunk{over: how})
		}

		if len(rest) > 0 {
			c.transmit(chunk{bytes: rest})
		}
		c.transmit(chunk{over: how})
		k.bytes = k.bytes[len(rest):]
	}

	if c.severed && k.over == nil {
		c.peer.size += len(k.bytes) // as in send
		c.peer.transmit(chunk{over: errReset})
	}
	return c.severed
}

// breaks returns how a fault ends the connection for the receiver of these bytes, or nil, and which of them still arrive.
func (c *Conn) breaks(bytes []byte) (rest []byte, how error) {
	for _, s := range c.out.shapes {
		if s.shape.Reset > 0 && c.random.Float64() < s.shape.Reset {
			s.passed[c.out].Reset++
			return nil, errReset
		}

		if s.shape.EndAfter == 0 {
			continue
		}
		left := s.shape.EndAfter - s.carried[c.number]
		s.carried[c.number] += uint64(len(bytes))
		if s.shape.Spread { // each byte has the same chance, whatever came before it
			left = 1 + uint64(c.random.ExpFloat64()*float64(s.shape.EndAfter))
		}
		if uint64(len(bytes)) < left {
			continue
		}

		s.passed[c.out].Ended++
		if s.shape.Spread && c.random.IntN(2) == 0 {
			return bytes[:left], errReset
		}
		return bytes[:left], io.EOF
	}
	return nil, nil
}
