"use strict";
// Draws the cluster from the event stream of the server. All requests go to this server, because a browser may not reach every node.
(() => {
  const $ = (id) => document.getElementById(id);
  const config = document.body.dataset;
  document.documentElement.classList.add("js");
  const svg = (name, attributes = {}, parent = null) => {
    const e = document.createElementNS("http://www.w3.org/2000/svg", name);
    for (const [k, v] of Object.entries(attributes)) e.setAttribute(k, v);
    return parent ? parent.appendChild(e) : e;
  };
  const html = (name, text, parent = null) => {
    const e = document.createElement(name);
    if (text !== undefined) e.textContent = text;
    return parent ? parent.appendChild(e) : e;
  };
  // set and say write only changed values, because each write makes the browser compute the layout again.
  const set = (e, name, value) => { if (e.getAttribute(name) !== String(value)) e.setAttribute(name, value); };
  const say = (e, text) => { if (e.textContent !== text) e.textContent = text; };
  const count = (n) => n === undefined ? "–" : n.toLocaleString("en");

  const cells = 40, electionMs = 1000, historyMax = 60;
  let latest = null, frozen = false, chosen = "", began = Date.now(), leaderless = 0, lastFrame = 0;
  const known = new Map(); // address -> drawing of a node
  const links = new Map(); // "from>to" -> drawing of a link
  const states = new Map(); // "from>to" -> state of a link
  const rows = new Map();
  const dropped = new Map(); // link -> counters, and when they last grew
  const unheard = new Map(); // link -> time since which the leader has received nothing on it
  const history = []; // one element per second: rate of requests that the nodes answered without an error, their mean latency, and whether there was a leader

  // read returns the state of the cluster in an event of the type "view".
  const read = (frame) => {
    const members = frame.members.map((m) => {
      const v = m.view, fresh = m.silent_ms === 0 && v;
      return { address: m.address, name: m.name, at: m.at, fresh, down: m.down, silent: m.silent_ms, v, error: m.error };
    });
    // If a node failed before this page was opened, the server has never reached it. The other nodes report how long the failed node has been silent.
    for (const m of members) if (m.silent < 0) {
      const heard = members.filter((o) => o.fresh).map((o) => of(o.v.links, m.address)).filter((l) => l && l.silent_ms >= 0).map((l) => l.silent_ms);
      if (heard.length) m.silent = Math.min(...heard);
    }
    const hosts = new Set(members.map((m) => m.address.replace(/:\d+$/, "")));
    for (const m of members) m.label = m.name || (hosts.size === members.length ? m.address.replace(/:\d+$/, "") : m.address.replace(/^.*:/, ":"));
    // Two nodes may report that they lead. The node with the higher term is the leader.
    let leader = null;
    for (const m of members) if (m.fresh && m.v.role === "leader" && (!leader || m.v.term > leader.v.term)) leader = m;
    const top = Math.max(0, ...members.filter((m) => m.fresh).map((m) => m.v.term));
    if (leader && leader.v.term < top && !members.some((m) => m.fresh && m.v.leader === leader.address && m !== leader)) leader = null;
    return { members, leader, time: Date.parse(frame.time) };
  };
  const of = (list, address) => (list || []).find((p) => p.address === address);

  // The state of the link from a to b: up, lossy, cut, or empty if the state is unknown or one of the nodes is not running.
  const link = (a, b, s) => {
    if (a.down || b.down) return "";
    const out = a.fresh && of(a.v.links, b.address), into = b.fresh && of(b.v.links, a.address);
    let state = "";
    if (out) state = out.connected ? "up" : "cut";
    else if (into) state = into.receiving ? "up" : "cut";
    if (!state || !a.fresh || !b.fresh) return a.fresh || b.fresh ? (state === "cut" ? "cut" : "") : "";
    if (s.leader === b) {
      const p = of(b.v.peers, a.address), way = a.address + ">" + b.address;
      if (!p || p.active !== false) unheard.delete(way);
      else if (!unheard.has(way)) unheard.set(way, s.time); // a new leader may not have received a message yet
      else if (s.time - unheard.get(way) > electionMs) return "cut";
    }
    if (s.leader === a) {
      if (b.v.leader === a.address && b.v.leader_contact_ms > electionMs) return "cut";
      const p = of(a.v.peers, b.address);
      if (state === "up" && p && p.state === "probe") return "lossy";
    }
    const key = a.address + ">" + b.address, before = dropped.get(key);
    if (out && before && (out.dropped > before.dropped || out.connects > before.connects)) before.at = s.time;
    dropped.set(key, { dropped: out ? out.dropped : 0, connects: out ? out.connects : 0, at: before ? before.at : 0 });
    if (state === "up" && before && s.time - before.at < 3000) return "lossy";
    return state;
  };

  const place = (i, n) => {
    const angle = -Math.PI / 2 + 2 * Math.PI * i / n;
    return { x: 320 + (n > 1 ? 205 : 0) * Math.cos(angle), y: 274 + (n > 1 ? 190 : 0) * Math.sin(angle) };
  };
  const radius = 50;

  const drawMember = (m, i, n, s) => {
    let g = known.get(m.address);
    if (!g) {
      g = { root: svg("g", {}, $("members")) };
      g.title = svg("title", {}, g.root);
      g.halo = svg("circle", { r: radius + 7, class: "halo" }, g.root);
      g.body = svg("circle", { r: radius, class: "body" }, g.root);
      g.over = svg("circle", { r: radius - 1, class: "over" }, g.root);
      g.crown = svg("path", { d: "M-11 -26l3 8h16l3 -8l-6 4l-5 -7l-5 7z", class: "crown" }, g.root);
      g.cross = svg("path", { d: "M-8 -34l16 16m0 -16l-16 16", class: "cross" }, g.root);
      g.name = svg("text", { y: 1, class: "name in" }, g.root);
      g.role = svg("text", { y: 18, class: "in" }, g.root);
      g.term = svg("text", { y: 34, class: "in" }, g.root);
      g.note = svg("text", { y: radius + 18, class: "soft" }, g.root);
      g.root.addEventListener("click", () => { chosen = m.address; if ($("victim").querySelector(`[value="${CSS.escape(m.name)}"]`)) $("victim").value = m.name; draw(); });
      known.set(m.address, g);
    }
    const p = place(i, n);
    g.at = p;
    set(g.root, "transform", `translate(${p.x.toFixed(1)} ${p.y.toFixed(1)})`);
    const v = m.v, learner = v && v.learner;
    const out = m.removed || (v && v.removed) || (s.leader && !of(s.leader.v.peers, m.address));
    const others = s.members.filter((o) => o !== m && o.fresh);
    const isolated = m.fresh && others.length > 0 && others.every((o) => states.get(m.address + ">" + o.address) === "cut" || states.get(o.address + ">" + m.address) === "cut");
    const role = m.down ? "not running" : !m.fresh ? "no response" : learner ? "learner" : v.role === "leader" && s.leader !== m ? "old leader" : v.role;
    const classes = [`t${(v ? v.term : 0) % 6}`, m.down ? "down" : !m.fresh ? "silent" : "", m.fresh && v.role === "leader" ? "leader" : "", m.fresh && v.role.includes("candidate") ? "candidate" : "", learner ? "learner" : "", out ? "removed" : "", chosen === m.address ? "chosen" : ""];
    set(g.root, "class", classes.filter(Boolean).join(" "));
    set(g.crown, "visibility", s.leader === m ? "visible" : "hidden");
    set(g.cross, "visibility", m.down ? "visible" : "hidden");
    say(g.name, m.label);
    say(g.role, role);
    say(g.term, v ? "term " + v.term : "");
    let note = "";
    if (out) note = "removed";
    else if (!m.fresh) note = m.silent < 0 ? "never seen" : "for " + (m.silent / 1000).toFixed(m.silent < 6e4 ? 1 : 0) + " s";
    else if (isolated) note = "partitioned";
    else if (s.leader && v.commit < s.leader.v.commit - 2) note = count(s.leader.v.commit - v.commit) + " entries behind";
    else if (v.disk_error) note = "disk: " + v.disk_error;
    else if (!v.ready) note = "not ready";
    say(g.note, note);
    say(g.title, `${m.address}: ${role}${v ? `, term ${v.term}, commit ${v.commit}, applied ${v.applied}` : ""}${m.error ? "\n" + m.error : ""}`);
  };

  const drawLink = (a, b, s) => {
    const key = a.address + ">" + b.address, state = states.get(key);
    let e = links.get(key);
    if (!e) {
      e = svg("path", { "marker-end": "url(#tip)" }, $("links"));
      e.hint = svg("title", {}, e);
      links.set(key, e);
    }
    e.seen = s;
    const busy = s.leader === a || s.leader === b;
    set(e, "class", !state ? "none" : state === "up" ? (busy ? "up" : "quiet") : state);
    set(e, "visibility", state ? "visible" : "hidden");
    if (state === "up" && !busy) e.removeAttribute("marker-end"); else set(e, "marker-end", "url(#tip)");
    const p = known.get(a.address).at, q = known.get(b.address).at;
    const dx = q.x - p.x, dy = q.y - p.y, length = Math.hypot(dx, dy) || 1, ux = dx / length, uy = dy / length, bend = 13;
    const x1 = p.x + ux * (radius + 5), y1 = p.y + uy * (radius + 5), x2 = q.x - ux * (radius + 8), y2 = q.y - uy * (radius + 8);
    set(e, "d", `M${(x1 - uy * 5).toFixed(1)} ${(y1 + ux * 5).toFixed(1)}Q${((x1 + x2) / 2 - uy * bend).toFixed(1)} ${((y1 + y2) / 2 + ux * bend).toFixed(1)} ${(x2 - uy * 5).toFixed(1)} ${(y2 + ux * 5).toFixed(1)}`);
    const out = a.fresh && of(a.v.links, b.address);
    say(e.hint, `${a.label} → ${b.label}: ${state || "unknown"}${out && out.rtt_ms ? `, round trip ${out.rtt_ms.toFixed(2)} ms` : ""}${out ? `, ${count(out.dropped)} messages dropped` : ""}`);
  };

  const drawRow = (m, s, top) => {
    let r = rows.get(m.address);
    if (!r) {
      r = { tr: html("tr"), td: [] };
      for (let i = 0; i < 10; i++) r.td.push(html("td", undefined, r.tr));
      r.strip = html("div", undefined, r.td[3]);
      r.strip.className = "strip";
      r.cells = Array.from({ length: cells }, () => html("i", undefined, r.strip));
      rows.set(m.address, r);
      $("logs").tBodies[0].append(r.tr);
    }
    const v = m.v || {};
    say(r.td[0], m.label);
    say(r.td[1], m.down ? "not running" : !m.fresh ? "no response" : v.learner ? "learner" : v.role);
    say(r.td[2], count(v.term));
    const peer = s.leader && s.leader !== m ? of(s.leader.v.peers, m.address) : null;
    [v.last, v.commit, v.applied, v.snapshot, peer ? peer.match || 0 : undefined, peer ? peer.next || 0 : undefined].forEach((n, i) => say(r.td[4 + i], count(n)));
    const tail = v.tail || { first: 0, terms: [] };
    r.cells.forEach((cell, i) => {
      const index = top - cells + 1 + i, term = tail.terms[index - tail.first];
      let kind = "none";
      if (index > 0 && term !== undefined && index >= tail.first) kind = `t${term % 6} ` + (index <= v.applied ? "applied" : index <= v.commit ? "committed" : "appended");
      else if (index > 0 && index < tail.first && index <= v.snapshot) kind = "snapshot";
      if (cell.className !== kind) cell.className = kind;
      const title = kind === "none" ? "" : term === undefined ? `${index}: in the snapshot` : `${index}: term ${term}, ${kind.split(" ")[1]}`;
      if (cell.title !== title) cell.title = title;
    });
  };

  // record adds the operations of all nodes to history, second by second.
  const served = new Map(); // address -> counters of the last frame
  let second = null;
  const record = (s) => {
    second ??= { time: s.time, served: 0, ms: 0, leader: true };
    second.leader &&= Boolean(s.leader);
    for (const m of s.members) if (m.fresh) {
      const before = served.get(m.address);
      if (before && before.served <= m.v.served) { // the counters of a new process start at 0
        second.served += m.v.served - before.served;
        second.ms += m.v.served_ms - before.ms;
      }
      served.set(m.address, { served: m.v.served, ms: m.v.served_ms });
    }
    if (s.time - second.time < 1000) return;
    const seconds = (s.time - second.time) / 1000;
    history.push({ rate: second.served / seconds, latency: second.served ? second.ms / second.served : 0, leader: second.leader });
    if (history.length > historyMax) history.shift();
    second = { time: s.time, served: 0, ms: 0, leader: true };
  };
  const chart = (name, unit, value) => {
    const box = html("figure", undefined, $("history")), caption = html("figcaption", name, box), now = html("strong", "", box), most = html("span", "", box);
    const drawing = svg("svg", { viewBox: `0 0 ${historyMax * 4} 44`, preserveAspectRatio: "none", role: "img", "aria-label": name + " in the last minute" }, box);
    return () => {
      const top = Math.max(...history.map(value), 1e-9);
      drawing.replaceChildren(...history.map((h, i) => {
        const height = h.leader || value(h) ? 42 * value(h) / top : 44;
        return svg("rect", { x: (historyMax - history.length + i) * 4, width: 3, y: 44 - height, height, class: h.leader ? "" : "leaderless" });
      }));
      say(now, history.length ? `${round(value(history.at(-1)))} ${unit}` : "–");
      say(most, history.length ? `maximum ${round(top)}` : "");
    };
  };
  const round = (n) => n >= 10 || n < .05 ? n.toFixed(0) : n.toFixed(1);
  const charts = [chart("requests served", "per second", (h) => h.rate), chart("latency", "ms", (h) => h.latency)];

  const gone = new Map(); // address -> last state of each node, including nodes that were removed from the cluster
  const draw = () => {
    if (!latest) return;
    const s = read(latest);
    for (const m of s.members) gone.set(m.address, m);
    const removed = [...gone.values()].filter((m) => !s.members.some((o) => o.address === m.address)).map((m) => ({ ...m, fresh: false, removed: true }));
    const shown = [...s.members, ...removed];
    for (const a of shown) for (const b of shown) if (a !== b) states.set(a.address + ">" + b.address, link(a, b, s));
    shown.forEach((m, i) => drawMember(m, i, shown.length, s));
    set($("ring"), "viewBox", `44 18 552 ${Math.max(...shown.map((_, i) => place(i, shown.length).y)) + radius + 10}`);
    for (const a of shown) for (const b of shown) if (a !== b) drawLink(a, b, s);
    const top = Math.max(0, ...s.members.filter((m) => m.v).map((m) => m.v.last));
    s.members.forEach((m) => drawRow(m, s, top));
    for (const [address, r] of rows) r.tr.hidden = !s.members.some((m) => m.address === address);
    say($("range"), top ? `entries ${count(Math.max(1, top - cells + 1))} to ${count(top)}` : "last entries");

    const answer = s.members.filter((m) => m.fresh).length, voters = s.leader ? s.leader.v.voters.length : 0;
    say($("state"), s.leader ? `${s.leader.label} is the leader in term ${s.leader.v.term}` : "No leader");
    for (const c of charts) c();
    say($("pulse"), frozen ? "Updates are paused; the cluster keeps running." : `${answer} of ${s.members.length} nodes responding${voters ? `, ${voters} voting` : ""}. Time without a leader: ${(leaderless / 1000).toFixed(1)} s since you opened this page.`);
    choices(s);
  };

  // choices updates the lists of nodes in the forms.
  const choices = (s) => {
    const named = s.members.filter((m) => m.name);
    for (const select of [$("victim"), $("at")]) {
      const want = named.map((m) => m.name).join(" ");
      if (select.dataset.has === want) continue;
      const was = select.value;
      select.dataset.has = want;
      select.replaceChildren(...named.map((m) => { const o = html("option", m.name); o.value = m.name; return o; }));
      if (was) select.value = was;
    }
    $("asked").hidden = !named.length;
    curl();
  };

  // tell adds an event to the list. If a recent event has the same text except for numbers, the new event replaces it and shows a count.
  const tell = (time, text, kind = "") => {
    const feed = $("feed"), pattern = text.replace(/\d+/g, "0");
    let item = [...feed.children].slice(0, 8).find((li) => li.dataset.pattern === pattern);
    const times = item ? +item.dataset.times + 1 : 1;
    item?.remove();
    item = html("li");
    item.dataset.pattern = pattern;
    item.dataset.times = times;
    html("time", new Date(time).toLocaleTimeString("en-GB"), item);
    html("span", text + (times > 1 ? ` (${times} times)` : ""), item);
    item.className = kind;
    feed.prepend(item);
    while (feed.children.length > 300) feed.lastChild.remove();
  };

  // named replaces the addresses of nodes in an event by their names.
  const named = (sentence) => (latest ? latest.members : []).reduce((text, m) => m.name ? text.replaceAll(m.address, m.name) : text, sentence);

  const source = new EventSource(config.events);
  source.addEventListener("view", (e) => {
    const frame = JSON.parse(e.data), now = Date.now();
    const state = read(frame);
    if (lastFrame && !state.leader) leaderless += Math.min(now - lastFrame, 2000);
    lastFrame = now;
    record(state);
    if (frozen) return;
    latest = frame;
    if (!document.hidden) draw();
  });
  source.addEventListener("raft", (e) => { const r = JSON.parse(e.data); tell(r.time, named(r.sentence)); });
  source.addEventListener("faults", (e) => {
    const list = JSON.parse(e.data);
    $("faults").replaceChildren(...list.map((f) => html("li", f)));
  });
  source.addEventListener("lab", (e) => { const r = JSON.parse(e.data); tell(r.time, r.sentence, "lab"); });
  source.addEventListener("error", () => say($("pulse"), "The server is not responding; retrying."));
  document.addEventListener("visibilitychange", draw);

  const freeze = () => {
    frozen = !frozen;
    say($("freeze"), frozen ? "resume" : "pause updates");
    draw();
  };
  $("freeze").addEventListener("click", freeze);

  // The form sends the same request as the curl line.
  const quote = (s) => /^[\w.,:/@%+-]+$/.test(s) ? s : "'" + s.replaceAll("'", "'\\''") + "'";
  const path = () => encodeURIComponent($("key").value);
  const dots = () => /^\.\.?$/.test($("key").value); // browsers remove the keys . and .. from a URL, and so does curl without --path-as-is
  const query = () => $("stale").checked && $("method").value === "GET" ? "?consistency=stale" : "";
  const curl = () => {
    const method = $("method").value, at = latest && $("at").value ? (latest.members.find((m) => m.name === $("at").value) || {}).at : "";
    $("value").hidden = method !== "PUT";
    const url = (at ? "http://" + at : config.url) + "/v1/kv/" + path() + query();
    say($("curl"), [config.command, method === "GET" ? "" : "-X " + method, method === "PUT" ? "--data-raw " + quote($("value").value) : "", dots() ? "--path-as-is" : "", quote(url)].filter(Boolean).join(" "));
  };
  for (const id of ["method", "key", "value", "stale", "at"]) $(id).addEventListener("input", curl);
  $("try").addEventListener("submit", async (e) => {
    e.preventDefault();
    const out = $("answer"), start = performance.now();
    out.hidden = false;
    if (!$("key").value) { say(out, "The key is empty."); return; }
    if (dots()) { say(out, "A browser cannot send this key. Use the curl command."); return; }
    try {
      const base = config.keys.replace("{member}", encodeURIComponent($("at").value));
      const init = { method: $("method").value };
      if (init.method === "PUT") { init.body = $("value").value; init.headers = { "Content-Type": "text/plain" }; }
      const r = await fetch(base + path() + query(), init), body = await r.text();
      const facts = ["Raft-Index", "Raft-Term", "Raft-Served-By"].filter((h) => r.headers.get(h)).map((h) => `${h}: ${r.headers.get(h)}`);
      say(out, [`${r.status} ${r.statusText}, ${(performance.now() - start).toFixed(1)} ms`, ...facts, "", body.slice(0, 4000)].join("\n"));
    } catch (error) {
      say(out, "No response: " + error.message);
    }
  });
  curl();

  // Only the page of raftlab can inject faults.
  if (config.faults) {
    $("lab").hidden = false;
    const ask = async (what, node) => {
      say($("done"), `${what} ${node || ""}…`);
      try {
        const r = await fetch(config.faults, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ do: what, node: node || "" }) });
        say($("done"), (await r.text()).trim());
      } catch (error) {
        say($("done"), "No response: " + error.message);
      }
    };
    for (const b of document.querySelectorAll("[data-do]")) b.addEventListener("click", () => ask(b.dataset.do, b.dataset.do === "heal" ? "" : b.dataset.node || $("victim").value));
    document.addEventListener("keydown", (e) => {
      if (e.repeat && e.key === "Enter" && e.target.matches("button")) e.preventDefault(); // while Enter is held down, the browser would click the button repeatedly
      if (e.repeat || e.target.matches("input, select, textarea, button") || e.ctrlKey || e.metaKey || e.altKey) return;
      if (e.key === "K" || e.key === "k") ask("kill", "leader");
      if (e.key === "H" || e.key === "h") ask("heal");
    });
  }
  document.addEventListener("keydown", (e) => {
    if (e.key !== " " || e.target.matches("input, select, textarea, button")) return;
    if (!e.repeat) freeze();
    e.preventDefault();
  });
})();
