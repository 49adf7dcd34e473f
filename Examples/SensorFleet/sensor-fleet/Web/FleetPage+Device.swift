extension FleetPage {
  /// Shows what a device measured.
  ///
  /// The address of the page has the device, the span and its end, so that a link shows the same.
  static let deviceScript = #"""
    const spans = { hour, day, week: 7 * day, month: 30 * day, all: null };
    const valuesMax = 6;
    let charts = [], range = null, drawn = null, drawnAddress = null, loading = 0, reload = 0;
    /** Which values of a device are shown, by its name and theirs. */
    const chosen = new Map();

    function address() {
      const words = new URLSearchParams(location.hash.slice(1));
      const span = words.get("span"), to = Number(words.get("to"));
      return {
        device: words.get("device") ?? "", span: Object.hasOwn(spans, span) ? span : "day",
        to: to || null };
    }
    function link(view) {
      return `#device=${encodeURIComponent(view.device)}&span=${view.span}`
        + (view.to ? `&to=${view.to}` : "");
    }
    const go = change => { location.hash = link({ ...address(), ...change }); };

    /** The span ends now, or with the latest reading if that is older than the span. */
    function rangeOf({ span, to }, { first, last }) {
      const length = spans[span], now = Date.now();
      if (!length) return { from: first, to: Math.max(last, first + second) + 1, isLatest: true };
      const end = last < now - length ? last + 1 : Math.max(now, last + 1);
      // The end moves on while somebody goes back and forth.
      const isLatest = !to || to >= end - length / 20;
      const stop = isLatest ? end : to;
      return { from: Math.max(0, stop - length), to: stop, isLatest };
    }
    async function load() {
      const own = ++loading, view = address();
      clearTimeout(reload);
      $("view").hidden = !view.device;
      if (!view.device) return;
      const key = location.hash;
      $("charts").ariaBusy = key !== drawnAddress;
      try {
        const summary = await summaryOf(view.device);
        if (own !== loading) return;
        if (!summary) {
          showNothing(`There is no reading of '${view.device}'.`);
          showMatches(true);
          return;
        }
        const wanted = rangeOf(view, summary);
        const room = Math.max(300, Math.min(500, $("charts").clientWidth / 2));
        const series = await seriesOf(view.device, wanted, room);
        if (own !== loading) return;
        showControls(view, summary, wanted);
        drawn = [series, view, summary];
        showSeries(...drawn);
        drawnAddress = key;
        if (wanted.isLatest) keepUp((wanted.to - wanted.from) / 300);
      } catch (error) {
        if (own !== loading) return;
        showNothing(error.message);
        keepUp(0);
      }
    }
    /** Loads again later, but not under the eyes of somebody who reads a value. */
    function keepUp(pause) {
      reload = setTimeout(() => {
        const isRead = document.hidden || $("charts").matches(":hover, :focus-within");
        if (isRead) keepUp(pause); else load();
      }, Math.min(2 * minute, Math.max(10 * second, pause)));
    }
    function showNothing(text) {
      charts = [];
      $("charts").ariaBusy = false;
      $("controls").hidden = true;
      $("charts").replaceChildren();
      $("window").textContent = text;
      $("legend").textContent = "";
    }
    function shownValues(device, names) {
      if (!chosen.has(device)) chosen.set(device, new Set(names.slice(0, valuesMax)));
      return chosen.get(device);
    }
    function choice(type, text, isChecked, change) {
      const label = make("label", undefined, "choice"), input = make("input");
      Object.assign(input, { type, checked: isChecked, onchange: () => change(input.checked) });
      if (type === "radio") input.name = "span";
      label.append(input, make("span", text));
      return label;
    }
    function showControls(view, summary, wanted) {
      const key = JSON.stringify([view, summary.values]);
      $("controls").hidden = false;
      $("earlier").disabled = view.span === "all" || wanted.from <= summary.first;
      $("later").disabled = wanted.isLatest;
      $("earlier").onclick = () => go({ to: wanted.from });
      const next = 2 * wanted.to - wanted.from;
      $("later").onclick = () => go({ to: next < Date.now() - minute ? next : null });
      if ($("controls").dataset.key === key) return;
      $("controls").dataset.key = key;
      const wasFocused = $("spans").contains(document.activeElement);
      $("spans").replaceChildren($("spans").firstElementChild, ...Object.keys(spans).map(span =>
        choice("radio", span[0].toUpperCase() + span.slice(1), span === view.span,
          () => go({ span, to: null }))));
      if (wasFocused) $("spans").querySelector(":checked").focus();
      const shown = shownValues(view.device, summary.values);
      $("values").hidden = summary.values.length < 2;
      $("values").replaceChildren($("values").firstElementChild, ...summary.values.map(name =>
        choice("checkbox", name, shown.has(name), isShown => {
          if (isShown) shown.add(name); else shown.delete(name);
          showSeries(...drawn);
        })));
    }
    function showSeries(series, view, summary) {
      const shown = shownValues(view.device, summary.values);
      const values = [...series.values]
        .filter(([name, points]) => points.length && shown.has(name));
      range = series.range;
      $("charts").ariaBusy = false;
      const [from, to] = [Math.floor(range.from / minute), Math.ceil(range.to / minute)];
      $("window").textContent = `${spanText({ from: from * minute, to: to * minute })}. `
        + `The latest reading came ${agoText(summary.last)}.`;
      charts = values.map(([name, points]) =>
        new Chart(name, points, series.latest[name]?.at(-1)[1], share));
      $("charts").replaceChildren(...charts.map(chart => chart.figure));
      drawAll();
      const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
      const means = series.part ? `Each point is the mean of ${lengthText(series.part)}; `
        + "the band behind it goes from the least to the greatest value. " : "";
      $("legend").textContent = charts.length ? `${means}Times are in ${zone}.`
        : shown.size ? "Nothing was measured in this time." : "No value is chosen.";
    }
    function lengthText(length) {
      const [unit, word] = [[day, "day"], [hour, "hour"], [minute, "minute"], [second, "second"]]
        .find(([unit]) => length >= unit);
      return `${length / unit} ${word}${length === unit ? "" : "s"}`;
    }
    function share(time, owner) {
      for (const chart of charts) chart.show(time, time !== null && chart === owner);
    }
    function drawAll() {
      // All have the same position for the same time.
      const height = charts.length === 1 ? 260 : 170;
      const left = Math.max(0, ...charts.map(chart => chart.prepare(height)));
      for (const chart of charts) chart.draw(range, left);
    }
    let drawnWidth = 0;
    new ResizeObserver(() => {
      if ($("charts").clientWidth !== drawnWidth) drawAll();
      drawnWidth = $("charts").clientWidth;
    }).observe($("charts"));
    function open() {
      $("device").value = address().device;
      document.title = address().device ? `${address().device} - sensor-fleet` : "sensor-fleet";
      showMatches(false); load();
    }
    window.onhashchange = open;
    open();
    """#
}
