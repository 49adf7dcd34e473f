extension FleetPage {
  /// The elements of the page, which the scripts fill.
  static let content = """
    <body>
    <h1>sensor-fleet</h1>
    <div id="risks"></div>
    <div id="moves"></div>
    <p><span id="rate">-</span> readings acknowledged a second, <span id="count">0</span> by the
    running servers since they started.
    <span id="problem" class="gone"></span></p>
    <section id="measured">
    <h2>Devices</h2>
    <form id="find">
    <input id="device" type="search" autocomplete="off" autocapitalize="off" spellcheck="false"
      placeholder="Name of a device" aria-label="Name of a device">
    </form>
    <p id="found" role="status"></p>
    <ul id="matches"></ul>
    <div id="view" hidden>
    <div id="controls">
    <fieldset id="spans"><legend>Span</legend></fieldset>
    <div><button type="button" id="earlier">Earlier</button>
    <button type="button" id="later">Later</button></div>
    <fieldset id="values"><legend>Values</legend></fieldset>
    </div>
    <p id="window" role="status"></p>
    <div id="charts"></div>
    <p id="legend"></p>
    </div>
    </section>
    <h2>Servers</h2>
    <div class="wide"><table id="servers"><thead><tr><th>server</th><th class="t">zone</th>
    <th class="t">address</th><th class="t">state</th><th class="t">vote</th>
    <th class="t">in the log</th><th class="log">term</th><th class="log">last</th>
    <th class="log">committed</th><th class="log">applied</th><th>lag</th><th>primary of</th>
    <th>in sync</th><th>filling</th></tr></thead><tbody></tbody></table></div>
    <h2>Shards: primary*, in sync, (+filling)</h2>
    <p id="summary"></p>
    <div id="shards"></div>
    <button type="button" id="all" hidden></button>
    <h2>Latest changes</h2>
    <div id="history" class="wide"></div>
    """
}
