extension FleetPage {
  /// Draws the values of one name over time, with a cursor that shows them exactly.
  ///
  /// A point has the span of time that it stands for, its value, and the least and the greatest
  /// value in the span.
  static let chartScript = #"""
    function shape(tag, attributes, text) {
      const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
      for (const name in attributes) element.setAttribute(name, attributes[name]);
      if (text !== undefined) element.textContent = text;
      return element;
    }
    /** Cuts points where nothing was measured for much longer than usual. */
    function runs(points) {
      const steps = points.slice(1).map((point, i) => point.from - points[i].from);
      const usual = steps.slice().sort((a, b) => a - b)[steps.length >> 1];
      const longest = usual * (points[0].isPart ? 1.5 : 4);
      const runs = [];
      points.forEach((point, i) => {
        if (!i || steps[i - 1] > longest) runs.push([]);
        runs[runs.length - 1].push(point);
      });
      return runs;
    }
    const middle = point => (point.from + point.to) / 2;
    function spanText({ from, to }) {
      if (from === to) return momentText(from);
      return dateText(from) === dateText(to - 1)
        ? `${momentText(from)} to ${clockText(to)}` : `${momentText(from)} to ${momentText(to)}`;
    }

    /** One chart; `share` is told the time that the cursor shows, or null. */
    class Chart {
      constructor(name, points, latest, share) {
        Object.assign(this, { name, points, latest, share, place: null });
        // A switch keeps its state until it reports another one.
        this.isSwitch = points.every(({ value, isPart }) => !isPart && (value === 0 || value === 1));
        this.figure = make("figure");
        this.reading = make("span");
        this.tip = make("div", undefined, "tip");
        this.tip.hidden = true;
        const caption = make("figcaption");
        caption.append(make("b", name), this.reading);
        this.figure.append(caption);
      }
      /** Chooses the marks of the values; returns how much room they need on the left. */
      prepare(height) {
        this.height = height;
        this.axis = this.isSwitch
          ? { low: 0, high: 1, ticks: [{ value: 0, text: "0" }, { value: 1, text: "1" }] }
          : valueAxis(
            Math.min(...this.points.map(p => p.low)), Math.max(...this.points.map(p => p.high)),
            height / 45);
        return 14 + 6.5 * Math.max(3, ...this.axis.ticks.map(tick => tick.text.length));
      }
      draw(range, left) {
        const style = getComputedStyle(this.figure);
        this.edge = parseFloat(style.paddingLeft);
        const width = this.figure.clientWidth - this.edge - parseFloat(style.paddingRight);
        const { points, axis, height } = this;
        const [right, top, bottom] = [width - 12, 8, height - 20];
        this.x = time => left + (time - range.from) / (range.to - range.from) * (right - left);
        this.y = value =>
          bottom - (value / 2 - axis.low / 2) / (axis.high / 2 - axis.low / 2) * (bottom - top);
        const svg = shape("svg", {
          viewBox: `0 0 ${width} ${height}`, height, tabindex: 0, role: "slider",
          "aria-label": `${this.name}: readings`, "aria-valuemin": 0,
          "aria-valuemax": points.length - 1, "aria-valuenow": points.length - 1,
          "aria-valuetext": this.text(points[points.length - 1]) });
        for (const { value, text } of axis.ticks) {
          const y = this.y(value);
          svg.append(
            shape("path", { class: "grid", d: `M${left} ${y}H${right}` }),
            shape("text", { x: left - 6, y: y + 4, "text-anchor": "end" }, text));
        }
        for (const { time, text, isDay } of timeTicks(range.from, range.to, (right - left) / 58)) {
          const x = this.x(time);
          svg.append(shape("path", { class: "grid", d: `M${x} ${top}V${bottom + 4}` }));
          if (x < left + 12 || x > right - 8) continue;
          svg.append(shape(
            "text", { x, y: height - 4, "text-anchor": "middle", class: isDay ? "day" : "" }, text));
        }
        for (const run of this.isSwitch ? [points] : runs(points)) this.drawRun(svg, run);
        this.cursor = shape("path", { class: "cursor" });
        this.dot = shape("circle", { class: "dot", r: 4, visibility: "hidden" });
        svg.append(this.cursor, this.dot);
        this.listen(svg, width);
        if (this.svg) this.svg.replaceWith(svg); else this.figure.append(svg, this.tip);
        this.svg = svg;
        this.show(null);
      }
      drawRun(svg, run) {
        const at = (point, value) =>
          `${this.x(middle(point)).toFixed(1)} ${this.y(value).toFixed(1)}`;
        if (run.length === 1) {
          const [x, y] = at(run[0], run[0].value).split(" ");
          svg.append(shape("circle", { class: "dot", r: 2, cx: x, cy: y }));
          return;
        }
        if (run.some(point => point.high > point.low)) {
          const edge = run.map(point => at(point, point.high))
            .concat(run.slice().reverse().map(point => at(point, point.low)));
          svg.append(shape("path", { class: "band", d: `M${edge.join("L")}Z` }));
        }
        const line = run.map((point, i) => this.isSwitch && i
          ? `${at(point, run[i - 1].value)}L${at(point, point.value)}`
          : at(point, point.value)).join("L");
        svg.append(shape("path", { class: "curve", d: `M${line}` }));
      }
      listen(svg, width) {
        const point = event => {
          const box = svg.getBoundingClientRect();
          const x = (event.clientX - box.left) * width / box.width;
          this.share(middle(this.nearest(point => Math.abs(this.x(middle(point)) - x))), this);
        };
        svg.onpointermove = svg.onpointerdown = point;
        svg.onblur = () => this.share(null, this);
        // A finger that was lifted leaves the reading where it is.
        svg.onpointerleave = event => {
          if (event.pointerType !== "touch") this.share(null, this);
        };
        svg.onkeydown = event => {
          const last = this.points.length - 1, place = this.place ?? last + 1;
          const next = { ArrowLeft: place - 1, ArrowRight: place + 1, PageUp: place - 20,
            PageDown: place + 20, Home: 0, End: last }[event.key];
          if (event.key === "Escape") this.share(null, this);
          if (next === undefined) return;
          event.preventDefault();
          this.share(middle(this.points[Math.min(last, Math.max(0, next))]), this);
        };
      }
      nearest(distance) {
        return this.points.reduce((best, point) => distance(point) < distance(best) ? point : best);
      }
      text(point) {
        return `${point.isPart ? rounded(point.value) : point.value}, ${spanText(point)}`;
      }
      /** Shows the reading at a time, also for the cursor of another chart. */
      show(time, isOwn) {
        const last = this.points[this.points.length - 1];
        const point = time === null ? last : this.nearest(p => Math.abs(middle(p) - time));
        const value = point.isPart ? rounded(point.value) : String(point.value);
        this.place = time === null ? null : this.points.indexOf(point);
        this.reading.textContent = time === null ? `latest ${this.latest}` : value;
        this.tip.hidden = !isOwn;
        this.dot.setAttribute("visibility", time === null ? "hidden" : "visible");
        if (time === null) { this.cursor.removeAttribute("d"); return; }
        const [x, y] = [this.x(middle(point)), this.y(point.value)];
        this.cursor.setAttribute("d", `M${x} 8V${this.svg.viewBox.baseVal.height - 20}`);
        this.dot.setAttribute("cx", x); this.dot.setAttribute("cy", y);
        if (!isOwn) return;
        this.svg.setAttribute("aria-valuenow", this.place);
        this.svg.setAttribute("aria-valuetext", this.text(point));
        const range = point.isPart ? ` (${point.low} to ${point.high})` : "";
        this.tip.replaceChildren(make("b", value + range), make("span", spanText(point)));
        const room = this.figure.clientWidth, width = this.tip.offsetWidth;
        const isRight = this.edge + x + 14 + width < room;
        const left = this.edge + x + (isRight ? 14 : -14 - width);
        this.tip.style.left = `${Math.max(4, Math.min(room - width - 4, left))}px`;
        this.tip.style.top = "2.2rem";
      }
    }
    """#
}
