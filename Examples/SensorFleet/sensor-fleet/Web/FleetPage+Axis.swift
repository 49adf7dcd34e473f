extension FleetPage {
  /// Chooses the marks of the axes, and writes times and numbers.
  ///
  /// Times are those of the browser's own zone.
  static let axisScript = #"""
    const second = 1000, minute = 60 * second, hour = 60 * minute, day = 24 * hour;
    const clockSteps = [
      1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200
    ].map(s => s * second);
    const dateSteps = [[1, day], [2, day], [7, day], [14, day], [1, 30 * day], [3, 30 * day],
      [6, 30 * day], [1, 365 * day], [2, 365 * day], [5, 365 * day], [10, 365 * day]];
    function writer(options) {
      const format = new Intl.DateTimeFormat("en-GB", options);
      return time => format.format(time);
    }
    const clockText = writer({ hour: "2-digit", minute: "2-digit" });
    const secondText = writer({ hour: "2-digit", minute: "2-digit", second: "2-digit" });
    const dayText = writer({ day: "numeric", month: "short" });
    const monthText = writer({ month: "short" });
    const dateText = writer({ day: "numeric", month: "short", year: "numeric" });
    const momentText = time =>
      `${dateText(time)}, ${(time % minute ? secondText : clockText)(time)}`;

    function agoText(time) {
      const age = Date.now() - time;
      const [length, word] = [[day, "day"], [hour, "hour"], [minute, "minute"]]
        .find(([length]) => age >= length) ?? [minute, ""];
      const count = Math.floor(age / length);
      return word ? `${count} ${word}${count === 1 ? "" : "s"} ago` : "just now";
    }

    /** The marks of a time axis with room for so many, as { time, text, isDay }. */
    function timeTicks(from, to, room) {
      const least = (to - from) / Math.max(room, 1);
      const step = clockSteps.find(step => step >= least);
      const ticks = [];
      if (step) {
        // Steps begin at local midnight, not at midnight UTC.
        const shift = new Date(from).getTimezoneOffset() * minute;
        for (let time = Math.ceil((from - shift) / step) * step + shift; time <= to; time += step) {
          const isDay = clockText(time) === "00:00" && time % minute === 0;
          const text = isDay ? dayText(time) : step < minute ? secondText(time) : clockText(time);
          ticks.push({ time, text, isDay });
        }
        return ticks;
      }
      const [count, length] = dateSteps.find(([count, length]) => count * length >= least)
        ?? dateSteps[dateSteps.length - 1];
      const start = new Date(from);
      const [year, month] = [start.getFullYear(), start.getMonth()];
      const date = length === day ? new Date(year, month, start.getDate())
        : length < 365 * day ? new Date(year, month - month % count, 1)
        : new Date(year - year % count, 0, 1);
      while (date <= to && ticks.length < 1000) {
        const time = date.getTime(), isYear = date.getMonth() === 0 && length !== day;
        const text = length === day ? dayText(time) : isYear ? date.getFullYear() : monthText(time);
        if (time >= from) ticks.push({ time, text, isDay: isYear });
        if (length === day) date.setDate(date.getDate() + count);
        else if (length < 365 * day) date.setMonth(date.getMonth() + count);
        else date.setFullYear(date.getFullYear() + count);
      }
      return ticks;
    }

    const finite = value => Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, value));
    /** Round numbers around all values, as { low, high, ticks }. */
    function valueAxis(low, high, room) {
      if (!(high > low)) {
        const half = Math.abs(low) / 20 || 1;
        low -= half; high += half;
      }
      const least = high / room - low / room;
      const power = 10 ** Math.floor(Math.log10(least));
      const step = [1, 2, 5, 10].map(n => n * power).find(n => n >= least * 0.999) || least;
      const first = Math.floor(low / step + 1e-9), last = Math.ceil(high / step - 1e-9);
      const digits = Math.min(12, Math.max(0, -Math.floor(Math.log10(step) + 1e-9)));
      const ticks = [];
      for (let n = first; n <= last && ticks.length < 50; n++) {
        const value = finite(n * step), size = Math.abs(value);
        const isPlain = step >= 1e-6 && Math.max(Math.abs(low), Math.abs(high)) < 1e12;
        const text = isPlain
          ? value.toLocaleString("en", {
              minimumFractionDigits: digits, maximumFractionDigits: digits })
          : size < step / 2 ? "0" : Number(value.toPrecision(12)).toExponential();
        ticks.push({ value, text });
      }
      return { low: finite(first * step), high: finite(last * step), ticks };
    }

    /** A mean in as many digits as its neighbours can tell apart. */
    const rounded = value => String(Number(value.toPrecision(6)));
    """#
}
