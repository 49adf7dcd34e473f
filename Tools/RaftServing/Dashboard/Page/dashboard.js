// Shows what /state says, once a second. Whatever a server has said enters the page as a text node.
const $ = (id) => document.getElementById(id);
const none = "–";

// MARK: Elements

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) if (value != null) element.setAttribute(name, value);
  element.append(...children.flat(2).filter((child) => child != null && child !== false));
  return element;
}

/** Makes an element from "tag.class.class", optional attributes, and children or texts. */
function h(name, ...children) {
  const [tag, ...classes] = name.split(".");
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  return fill(document.createElement(tag), { class: classes.join(" ").trim() || null, ...attributes }, children);
}

const shape = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/** Changes only the children that differ, so that a selection outlasts an update. */
function patch(parent, children) {
  const nodes = children.map((child) => (typeof child === "string" ? new Text(child) : child));
  nodes.forEach((node, index) => {
    const old = parent.childNodes[index];
    if (!old) parent.append(node);
    else if (old.isEqualNode(node)) return;
    else if (old.cloneNode().isEqualNode(node.cloneNode())) patch(old, [...node.childNodes]);
    else old.replaceWith(node);
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild.remove();
}

const show = (id, ...children) => patch($(id), children.flat().filter(Boolean));

/** Columns are [title, classes, content of a row, explanation]. */
const head = (columns) =>
  h("thead", h("tr", columns.map(([name, classes, , title]) => h(`th.${classes}`, { scope: "col", title }, name))));
const cells = (columns, row) => columns.map(([, classes, content]) => h(`td.${classes}`, content(row) ?? none));
const table = (columns, rows, empty) =>
  rows.length
    ? [head(columns), h("tbody", rows.map((row) => h("tr", cells(columns, row))))]
    : h("tbody", h("tr", h("td.empty", empty)));

// MARK: Texts

const number = (value) => value?.toLocaleString("en-US");
const rough = (value) => number(Number(value.toPrecision(value < 10 ? 2 : 3)));
const counted = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
const sentence = (text) => text.replace(/^[a-z]+(?= |$)/, (word) => word[0].toUpperCase() + word.slice(1));
const rate = (value) => (value == null ? none : value >= 1e4 ? `${rough(value / 1000)}k` : rough(value));
const latency = (value) => (value == null ? none : value >= 1 ? `${rough(value)} s` : `${rough(value * 1000)} ms`);
const byteSize = (bytes) => (bytes == null ? null : bytes >= 2 ** 30 ? `${rough(bytes / 2 ** 30)} GiB` : `${rough(bytes / 2 ** 20)} MiB`);

function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= size * 2 || seconds === size) ?? [1, "s"];
  return `${Math.max(0, Math.floor(seconds / size))}\u00a0${unit}`;
}

/** Escapes what sets the direction of text, as raftctl does; a name would otherwise reverse the rest of its line. */
const withoutDirections = (_, value) =>
  typeof value === "string" ? value.replace(/[\u202A-\u202E\u2066-\u2069]/g, (mark) => `\\u{${mark.charCodeAt(0).toString(16).toUpperCase()}}`) : value;

/** Sets the commands in a remedy apart. */
const withCommands = (text) =>
  text.split(/['`](raftctl [^'`]*)['`]/).map((part, index) => (index % 2 ? h("code", part) : part));

// MARK: Sections

function showProblems({ problems, live }) {
  const item = (tone, label, ...content) => h(`li.${tone}`, h("span.badge", label), h("div", content));
  const items = problems.map(({ critical, text, remedy, nodes }) =>
    item(
      critical ? "critical" : "warning",
      critical ? "Critical" : "Warning",
      h("strong", sentence(text)),
      nodes.length > 0 && h("span.soft", ` · node${nodes.length > 1 ? "s" : ""} ${nodes.join(", ")}`),
      h("p", withCommands(sentence(remedy).replace(/\.?$/, "."))),
    ),
  );
  const calm = live ? item("good", "Healthy", h("strong", "No server reports a problem")) : item("accent", "Waiting", "Asking the servers");
  show("problems", items.length ? items : calm);
}

function showSummary({ members, leader, unreached_leader: unreached, term, host, failures_tolerated: tolerated, samples, backup, live }) {
  const tile = (name, value, note, tone = "") => h("div", h("dt", name), h("dd", h(`span.toned.${tone}`, value), h("small", note)));
  const up = members.filter((member) => member.state).length;
  const voters = members.filter((member) => member.voter).length;
  const [writes, failed] = samples.at(-1)?.rate ?? [];
  const commits = members.map((member) => member.percentiles[1]).filter((value) => value != null);
  const schedule = !backup ? "not reported" : backup.interval ? `every ${duration(backup.interval)}` : "none is scheduled";
  const archive = backup?.archive_age != null ? `; log archived until ${duration(backup.archive_age)} ago` : "";
  const time = backup?.time != null && new Date(backup.time * 1000).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "short" });
  show(
    "summary",
    tile(host ? "Leader of the registry" : "Leader", leader || unreached ? `Node ${leader ?? unreached}` : live ? "None" : none,
      leader ? `term ${term}` : unreached ? "not reached from here" : "", leader || !live ? "" : unreached ? "warning" : "critical"),
    tile("Members responding", `${up} of ${members.length}`,
      counted(voters, "voter") + (members.length > voters ? `, ${counted(members.length - voters, "learner")}` : ""),
      members.some((member) => member.silent) ? "warning" : ""),
    tile("Failures tolerated", number(tolerated) ?? none, host ? "by the weakest group" : "before writes stop", tolerated === 0 && voters > 1 ? "warning" : ""),
    tile("Writes per second", rate(writes), failed == null ? "" : failed ? `${rate(failed)} fail` : "none fail", failed ? "critical" : ""),
    tile("Commit latency", latency(commits.length ? Math.max(...commits) : null), "p99 of the last half minute"),
    tile("Last backup", time ? `${duration(backup.age)} ago` : backup ? "None" : none, (time ? `${time}, ${schedule}` : schedule) + archive,
      backup?.interval && backup.age > backup.interval * 2 ? "warning" : ""),
  );
}

function showMembers({ members, host }) {
  const state = (member) => {
    const [tone, text] = member.silent ? ["critical", "No response"] : !member.state ? ["", "Unknown"]
      : member.drained ? ["", "Drained"] : !member.ready ? ["warning", "Not ready"] : member.note ? ["warning", "Behind"] : ["good", "Ready"];
    const note = member.silent && member.age != null ? `for ${duration(member.age)}` : member.note;
    return [h(`span.state.${tone}`, text), note && h("small.text", note)];
  };
  const role = ({ state, voter, witness }) => [
    h(state === "leader" ? "span.badge.accent" : "span", sentence(state ?? (voter ? "voter" : "learner"))),
    witness && h("span.soft", " witness"),
  ];
  const stage = (name, index) =>
    [`${name} p99`, "number.wide", (member) => latency(member.percentiles[index]), "99 % of the batches of the last half minute were this fast"];
  const builds = new Set(members.map((member) => member.build).filter(Boolean));
  const columns = [
    ["Node", "", (member) => [h("b", member.id), h("small.compact", member.address)]],
    ["Address", "medium", (member) => [h("code", member.address), builds.size > 1 && member.build && h("small.text", `build ${member.build}`)]],
    ["Role", "", role, host ? "Its role in the registry of groups" : null],
    ["State", "", state],
    ["Lag", "number", (member) => number(member.lag), `Entries of the ${host ? "registry" : "leader"}'s log that it lacks`],
    ...(host
      ? [["Replicas", "number.medium", (member) => number(member.replicas)], ["Leads", "number.medium", (member) => number(member.leads)]]
      : [["Applied", "number.medium", (member) => number(member.applied)]]),
    ["Data", "number.medium", (member) => byteSize(member.data_bytes), "The size of its data directory"],
    ["Free", "number.medium", (member) => byteSize(member.free_bytes), "The free space on its disk"],
    ...["Sync", "Commit", "Apply"].map(stage),
  ];
  const zones = [...new Set(members.map((member) => member.zone))].sort();
  const hasZones = zones.some(Boolean);
  const bodies = zones.map((zone) => {
    const rows = members.filter((member) => member.zone === zone);
    const title = h("th.medium", { scope: "rowgroup", rowspan: rows.length }, zone ?? h("span.soft", "none"));
    const band = hasZones && h("tr.band", h("th.text", { colspan: 4 }, zone ?? "No zone"));
    return h("tbody", band, rows.map((member, index) => h("tr", hasZones && index === 0 && title, cells(columns, member))));
  });
  show("members", head(hasZones ? [["Zone", "medium"], ...columns] : columns), bodies);
  show("members-note", hasZones ? `${members.length} in ${counted(zones.filter(Boolean).length, "zone")}` : `${members.length}, without zones`);
}

const plots = [
  { key: "rate", name: "Writes per second", format: rate, series: [["committed", "accent"], ["failed", "critical"]] },
  ...["Commit", "Sync", "Apply"].map((name) => ({
    key: name.toLowerCase(), name: `${name} latency`, format: latency, series: [["mean", "accent"], ["slowest node", "faint"]],
  })),
];

function showPlots({ samples }) {
  const span = [60, 120, 180, 240].find((seconds) => samples[0]?.age <= seconds) ?? 300;
  const visible = samples.filter((sample) => sample.age <= span);
  const led = visible.filter((sample) => sample.leader);
  const elections = led.filter((sample, index) => index > 0 && sample.leader !== led[index - 1].leader);
  for (const plot of plots) {
    const { key, format, series, canvas, legend, pointer } = plot;
    const { width, height } = canvas.getBoundingClientRect();
    const [left, top, bottom] = [44, 14, height - 18];
    const peak = Math.max(0, ...visible.flatMap((sample) => sample[key]));
    const power = 10 ** Math.floor(Math.log10(peak || 1));
    const ceiling = [1, 2, 3, 4, 6, 8, 10].find((step) => step * power >= peak) * power;
    const x = (sample) => width - ((width - left) * sample.age) / span;
    const y = (value) => bottom - ((bottom - top) * value) / ceiling;
    const hasData = visible.some((sample) => sample[key][0] != null);
    const label = (x, y, anchor, text) => shape("text", { x, y, "text-anchor": anchor }, text);
    const upright = (sample, name) => shape("line", { class: name, x1: x(sample), x2: x(sample), y1: top, y2: bottom });
    const parts = [0, ceiling / 2, ceiling].flatMap((value) => [
      shape("line", { x1: left, x2: width, y1: y(value), y2: y(value) }),
      label(left - 6, y(value) + 3, "end", value === 0 ? "0" : hasData ? format(value) : ""),
    ]);
    parts.push(label(left, height - 4, "start", `${duration(span)} ago`), label(width, height - 4, "end", "now"));
    if (!hasData) parts.push(label((left + width) / 2, y(ceiling * 0.7), "middle", "nothing was measured"));
    for (const index of [1, 0]) {
      // A line has a gap where nothing was measured, or no write has failed.
      const runs = [[]];
      for (const sample of visible) {
        const value = sample[key][index];
        if (value == null || (index === 1 && value === 0)) runs.push([]);
        else runs.at(-1).push([x(sample).toFixed(1), y(value).toFixed(1)]);
      }
      const lines = runs.filter((run) => run.length).map((run) => [`M${run.join("L")}h0`, `V${bottom}H${run[0][0]}Z`]);
      const tone = series[index][1];
      if (index === 0) parts.push(shape("path", { class: `area ${tone}`, d: lines.flat().join("") }));
      parts.push(shape("path", { class: `curve ${tone}`, d: lines.map(([line]) => line).join("") }));
    }
    parts.push(...elections.map((sample) => upright(sample, "mark")));
    if (elections.length) {
      const last = elections.at(-1);
      parts.push(label(Math.min(x(last), width - 32), 9, "middle", `node ${last.leader} leads`));
    }
    let chosen = visible.at(-1);
    if (pointer != null && chosen) {
      chosen = visible.reduce((best, sample) => (Math.abs(x(sample) - pointer) < Math.abs(x(best) - pointer) ? sample : best));
      parts.push(upright(chosen, "cursor"));
    }
    canvas.replaceChildren(...parts);
    patch(legend, series.map(([name, tone], index) => h(`span.state.${tone}`, `${name} `, h("b", format(chosen?.[key][index])))));
  }
}

function showSlowCalls({ calls, host }) {
  const rows = calls?.slow ?? [];
  $("slow-section").hidden = rows.length === 0;
  const state = ({ age }) =>
    age == null ? h("span.state.critical", "Still running") : h(`span.state.${age < 60 ? "warning" : ""}`, `Ended ${duration(age)} ago`);
  const columns = [
    ["Call", "text", (call) => [h("code", call.name), h("span.soft", ` ${call.kind}`), host && h("small.compact", call.group)]],
    ...(host ? [["Group", "text.medium", (call) => call.group]] : []),
    ["Nodes", "text.medium", (call) => call.nodes.join(", ")],
    ["State", "", state],
    ["Duration", "number", (call) => latency(call.seconds)],
  ];
  show("slow", table(columns, rows, ""));
  show("slow-note", calls?.slow_count > rows.length && `${rows.length} of ${number(calls.slow_count)}`);
}

function showLoad({ calls, host }) {
  $("load").hidden = !calls;
  if (!calls) return;
  const { seconds, names, name_count: count, groups, older_nodes: older } = calls;
  const brief = (value) => (value != null && value < 0.001 ? `${rough(value * 1e6)} µs` : latency(value));
  const toned = (tone, isNotable, text) => h(`span.toned.${isNotable ? tone : ""}`, text);
  const columns = (title, rows, name) => {
    const most = Math.max(...rows.map((row) => row.seconds), 1e-9);
    const time = (row) => [h("meter", { value: row.seconds / most, "aria-hidden": true }), h("span", brief(row.seconds))];
    return [
      [title, "text", (row) => [name(row.name), h("span.soft", ` ${row.note}`)]],
      ["Calls", "number", (row) => number(row.calls)],
      ["Errors", "number.medium", (row) => toned("critical", row.errors > 0, number(row.errors))],
      ["Time", "number", (row) => (row.calls ? time(row) : null), "How long the calls ran, without waiting for a thread or a commit"],
      ["Mean", "number.medium", (row) => brief(row.mean)],
      ["Longest", "number", (row) => toned("warning", row.slow > 0, brief(row.longest))],
    ];
  };
  show("calls", table(columns("Name", names, (name) => h("code", name)), names, "Nothing was measured."));
  $("busiest-section").hidden = !host;
  show("busiest", table(columns("Group", groups, (name) => name), groups, "No group has had a call."));
  const notes = [
    seconds > 0 && `in the last ${duration(seconds)}`,
    count > names.length && `${names.length} of ${number(count)}`,
    older.length > 0 && `without the older release of node${older.length > 1 ? "s" : ""} ${older.join(", ")}`,
  ];
  show("calls-note", notes.filter(Boolean).join("; "));
}

function showGroups({ groups }) {
  $("groups-section").hidden = !groups;
  if (!groups) return;
  const { count, known, problems, matches, offset, rows, age } = groups;
  const tones = { unavailable: "critical", degraded: "warning", active: "good", idle: "" };
  const columns = [
    ["Name", "text", (group) => [group.name, group.problem && h("small.compact", group.problem)]],
    ["State", "", (group) => h(`span.state.${tones[group.state]}`, sentence(group.state))],
    ["Leader", "medium", (group) => group.leader],
    ["Nodes", "text", (group) => group.servers.join(", ")],
    ["Applied", "number.text.wide", (group) => number(group.applied)],
    ["Problem", "text.medium", (group) => group.problem ?? ""],
  ];
  show("groups", table(columns, rows, count ? "No group matches." : "There are no groups."));
  show("groups-note", number(count) + (problems ? `, ${number(problems)} with a problem` : "") + (known < count ? `; the first ${number(known)} are listed` : ""));
  const range = matches ? `${number(offset + 1)}–${number(offset + rows.length)} of ${number(matches)}` : "0 found";
  show("groups-range", range + (age > 5 ? `, as of ${duration(age)} ago` : ""));
  $("previous").disabled = offset === 0;
  $("next").disabled = offset + rows.length >= matches;
}

function showEffects({ effects }) {
  $("effects-section").hidden = !effects;
  if (!effects) return;
  const { count, exact, rows } = effects;
  const columns = [
    ["Effect", "text", (effect) => [h("code", effect.id), h("small", (effect.queue ? `${effect.queue}: ` : "") + effect.content), h("span.compact", effect.failure)]],
    ["Failures", "number", (effect) => number(effect.failures) + (effect.limit ? ` of ${number(effect.limit)}` : "")],
    ["Next attempt", "medium", (effect) => (effect.ended ? "given up" : effect.running ? "running" : effect.wait >= 1 ? `in ${duration(effect.wait)}` : "due")],
    ["Last failure", "text.medium", (effect) => effect.failure],
  ];
  show("effects", table(columns, rows, "No effect is failing."));
  show("effects-note", count > 0 && `${exact ? "" : "at least "}${number(count)}${rows.length < count ? `; the ${rows.length} with the most failures are listed` : ""}`);
}

function showQueues({ effects }) {
  const rows = effects?.queues ?? [];
  $("queues-section").hidden = rows.length === 0;
  const counts = [["Pending", "count"], ["Running", "running"], ["Failing", "failing"]];
  const columns = counts.map(([title, field]) => [title, "number", (queue) => number(queue[field])]);
  show("queues", table([["Queue", "text", (queue) => queue.name], ...columns], rows, ""));
}

function showTimers({ timers }) {
  $("timers-section").hidden = !timers?.length;
  const columns = [
    ["Timer", "text", (timer) => [h("code", timer.name), h("small", timer.command)]],
    ["Next run", "number", (timer) => (timer.wait >= 1 ? `in ${duration(timer.wait)}` : "due")],
    ["Every", "number", (timer) => (timer.interval ? duration(timer.interval) : "once")],
  ];
  show("timers", table(columns, timers ?? [], ""));
}

// MARK: Updates

let state = null;
let [receivedAt, isConnected, offset, latest] = [0, true, 0, 0];

/** Runs on its own timer, since a request that hangs must not leave the page looking live. */
function showFreshness() {
  const waited = (Date.now() - receivedAt) / 1000;
  const isCut = !isConnected || (state != null && waited > 4 && !document.hidden);
  const isStale = isCut || (state?.age != null && !state.live);
  const age = state?.age == null ? "" : ` The last data is ${duration(state.age + waited)} old.`;
  document.body.classList.toggle("stale", isStale);
  $("problems").parentNode.classList.toggle("current", !isCut);
  $("stale").hidden = !isStale;
  show("stale", isStale && `This page is stale: ${isCut ? "the program that serves it does not respond" : "no server responds"}.${age}`);
  $("freshness").className = `state ${isStale ? "warning" : state?.live ? "good" : ""}`;
  show("freshness", isStale ? "Stale" : state?.live ? "Live" : "Connecting");
  const count = state?.problems.length;
  document.title = `${isStale ? "Stale · " : count ? `${counted(count, "problem")} · ` : ""}${state?.name ?? "Raft cluster"}`;
}

async function refresh() {
  const request = ++latest;
  let received = null;
  try {
    const query = new URLSearchParams({ search: $("search").value.trim(), offset });
    const response = await fetch(`state?${query}`, { signal: AbortSignal.timeout(10000) });
    if (response.ok) received = JSON.parse(await response.text(), withoutDirections);
  } catch {
    // The notice says so, and the next attempt follows.
  }
  // A later request has another search or page.
  if (request !== latest) return;
  isConnected = received != null;
  if (received) {
    [state, receivedAt, offset] = [received, Date.now(), received.groups?.offset ?? 0];
    document.querySelector("main").hidden = false;
    show("name", state.name ?? "Raft cluster");
    show("cluster", state.cluster);
    for (const section of [showProblems, showSummary, showMembers, showPlots, showSlowCalls, showLoad, showGroups, showEffects, showQueues, showTimers]) section(state);
  }
  showFreshness();
}

for (const plot of plots) {
  plot.canvas = shape("svg", { role: "img", "aria-label": `Plot: ${plot.name}` });
  plot.legend = h("small");
  $("plots").append(h("figure", { id: `plot-${plot.key}` }, h("figcaption", h("h2", plot.name), plot.legend), plot.canvas));
  plot.canvas.onpointermove = plot.canvas.onpointerleave = (event) => {
    const pointer = event.type === "pointermove" ? event.clientX - plot.canvas.getBoundingClientRect().left : null;
    for (const other of plots) other.pointer = pointer;
    showPlots(state);
  };
}
const turnTo = (position) => {
  offset = position;
  refresh();
};
$("search").oninput = () => turnTo(0);
$("previous").onclick = () => turnTo(offset - state.groups.page_size);
$("next").onclick = () => turnTo(offset + state.groups.page_size);
window.onresize = () => state && showPlots(state);
document.onvisibilitychange = refresh;
setInterval(showFreshness, 1000);
for (;;) {
  await refresh();
  await new Promise((resolve) => setTimeout(resolve, 1000));
}
