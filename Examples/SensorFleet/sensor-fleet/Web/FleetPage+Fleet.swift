extension FleetPage {
  /// Makes elements and asks the server.
  ///
  /// Whatever comes from readings or servers is set as text.
  static let elementsScript = #"""
    const $ = id => document.getElementById(id);
    function make(tag, text, name) {
      const element = document.createElement(tag);
      if (text !== undefined) element.textContent = text;
      if (name) element.className = name;
      return element;
    }
    async function ask(target) {
      let response;
      try {
        response = await fetch(target);
      } catch {
        throw new Error("This server does not respond.");
      }
      if (!response.ok) throw new Error((await response.text()).trim());
      return response.json();
    }
    """#

  /// Shows the state of the fleet, about every second.
  static let fleetScript = #"""
    const cardsMax = 96, urgentMax = 24;
    const hue = id => `hsl(${id * 67 % 360} 60% 45%)`;
    const linesMax = 12;
    let before = null, showsAll = false, shown = "", latest = null;
    function showList(id, lines, none) {
      const list = $(id);
      list.className = lines.length ? "some" : "";
      const more = lines.length - linesMax;
      if (more > 1) lines = lines.slice(0, linesMax).concat(`and ${more} more`);
      list.replaceChildren(...(lines.length ? lines : [none]).map(text => make("div", text)));
    }
    function showServers(fleet) {
      const shards = fleet.configuration.shards;
      const last = Math.max(0, ...fleet.servers.map(s => s.status ? s.status.raft.last || 0 : 0));
      const rows = fleet.servers.map(server => {
        const known = fleet.configuration.servers.find(s => s.id === server.id);
        const raft = server.status ? server.status.raft : null;
        const role = raft ? raft.state : "no response";
        const count = test => shards.filter(test).length;
        const row = make("tr");
        row.append(...[
          [server.id], [known.zone, "t"], [known.address, "t"], [known.state, "t " + known.state],
          [fleet.voters.includes(server.id) ? "yes" : "no", "t"],
          [role, "t " + (raft ? role : "gone")],
          [raft ? raft.term : "-", "log"], [raft ? raft.last : "-", "log"],
          [raft ? raft.committed : "-", "log"], [raft ? raft.applied : "-", "log"],
          [raft ? last - (raft.applied || 0) : "-"], [count(s => s.primary === server.id)],
          [count(s => s.in_sync.includes(server.id))],
          [count(s => s.filling.some(f => f.server === server.id))]
        ].map(([text, name]) => make("td", text, name)));
        return row;
      });
      document.querySelector("#servers tbody").replaceChildren(...rows);
    }
    /** What a shard lacks; the lowest number is the most urgent. */
    function need(shard, replicas) {
      if (shard.primary === null) return 0;
      if (shard.in_sync.length < replicas) return 1;
      return shard.filling.length ? 2 : 3;
    }
    function shardCard(shard, replicas) {
      const kind = ["orphan", "few", "moving", ""][need(shard, replicas)];
      const card = make("div", undefined, ("shard " + kind).trim());
      if (shard.primary !== null) card.style.borderLeftColor = hue(shard.primary);
      card.append(
        make("b", "shard " + shard.shard), make("small", " epoch " + shard.epoch),
        make("div", shard.in_sync.map(id => id + (id === shard.primary ? "*" : ""))
          .concat(shard.filling.map(f => `(+${f.server})`)).join("  ")));
      if (kind === "orphan") card.append(make("div", "no primary", "gone"));
      if (kind === "few") {
        card.append(make("div", `${shard.in_sync.length} of ${replicas} replicas`, "leaving"));
      }
      return card;
    }
    function showShards(configuration) {
      latest = configuration;
      const { shards, parameters } = configuration;
      const key = JSON.stringify([shards, showsAll]);
      if (key === shown) return;
      shown = key;
      const replicas = parameters.replicas;
      const groups = [[], [], [], []];
      for (const shard of shards) groups[need(shard, replicas)].push(shard);
      const words = [
        "without a primary", `with fewer than ${replicas} replicas in sync`, "being moved"];
      const parts = words.flatMap((word, place) =>
        groups[place].length ? [`${groups[place].length} ${word}`] : []);
      $("summary").textContent = !shards.length
        ? "There are no shards yet: sensor-fleet found makes them."
        : `${shards.length} shards: `
          + (parts.length ? parts.join(", ") + "." : "all are complete.");
      // Of many shards, those that need attention come first, and the others only if wanted.
      const isLong = shards.length > cardsMax;
      const urgent = groups.slice(0, 3).flat();
      const cards = !isLong ? shards
        : showsAll ? urgent.concat(groups[3]) : urgent.slice(0, urgentMax);
      $("shards").replaceChildren(...cards.map(shard => shardCard(shard, replicas)));
      $("all").hidden = !isLong;
      $("all").textContent = showsAll ? "Show less" : `Show all ${shards.length} shards`;
    }
    function showHistory(history) {
      $("history").replaceChildren(...history.slice(-16).reverse().map(h => {
        const a = h.assignment;
        return make("div", `log ${h.index}: shard ${a.shard} epoch ${a.epoch}: `
          + a.in_sync.map(id => id + (id === a.primary ? "*" : "")).join(" ")
          + a.filling.map(f => ` (+${f.server})`).join("") + ` - ${h.cause}`);
      }));
    }
    function showRate(fleet) {
      const count = fleet.servers.reduce(
        (sum, s) => sum + (s.status ? s.status.acknowledged_readings : 0), 0);
      const now = performance.now();
      if (before && count >= before.count) {
        const rate = (count - before.count) / (now - before.at) * 1000;
        $("rate").textContent = Math.round(rate).toLocaleString("en");
      }
      before = { count, at: now };
      $("count").textContent = count.toLocaleString("en");
    }
    async function refresh() {
      try {
        const fleet = await ask("/fleet");
        showList("risks", fleet.risks, "Nothing is at risk.");
        showList("moves", fleet.moves, "Nothing is moving.");
        showServers(fleet); showShards(fleet.configuration);
        showHistory(fleet.configuration.history); showRate(fleet);
        $("problem").textContent = "";
      } catch (error) {
        $("problem").textContent = error.message;
      }
      // The response is as long as the list of shards.
      setTimeout(refresh, Math.max(1000, latest ? latest.shards.length : 0));
    }
    $("all").onclick = () => { showsAll = !showsAll; showShards(latest); };
    refresh();
    """#
}
