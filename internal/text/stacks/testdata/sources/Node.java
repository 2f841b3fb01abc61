// The argument selects the way in which a thread of this program fails.
package kv;

import java.io.*;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;

public class Node {
    static List<Integer> entries = new ArrayList<>();
    static String leader;

    static void entry() { entries.get(1); }
    static void stepDown() { leader.length(); }
    static void parse() { Integer.parseInt("x"); }
    static void descend() { descend(); }
    static void verify() { throw new IllegalStateException("the log has a gap\nbetween 3 and 5"); }
    static void send() { throw new UncheckedIOException(new SocketException("Broken pipe")); }
    static void each() { List.of(1).forEach(i -> entries.get(i)); }
    static void future() { CompletableFuture.runAsync(Node::stepDown).join(); }

    static void wrap(String message, Runnable step) {
        try { step.run(); } catch (RuntimeException e) { throw new RuntimeException(message, e); }
    }

    static void closing(Runnable step, Runnable close) {
        try (Closeable c = close::run) { step.run(); } catch (IOException e) { throw new UncheckedIOException(e); }
    }

    public static void main(String[] args) {
        Map<String, Runnable> cases = new HashMap<>();
        cases.put("index", Node::entry);
        cases.put("library", Node::parse);
        cases.put("overflow", Node::descend);
        cases.put("lines", Node::verify);
        cases.put("lambda", Node::each);
        cases.put("future", Node::future);
        cases.put("network", Node::send);
        cases.put("cause", () -> wrap("cannot apply", () -> wrap("cannot step down", Node::stepDown)));
        cases.put("cause-lines", () -> wrap("cannot reconnect", Node::verify));
        cases.put("cause-network", () -> wrap("cannot replicate", Node::send));
        cases.put("suppressed", () -> closing(Node::verify, Node::send));
        new Thread(cases.get(args[0]), "applier").start();
    }
}
