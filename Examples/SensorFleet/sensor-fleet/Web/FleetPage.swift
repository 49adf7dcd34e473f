import RaftHTTP

/// The web page of every server: what is at risk, what moves, and what each device measured.
///
/// It asks its own server alone, and has no part that is loaded from elsewhere.
enum FleetPage {
  /// The page.
  static let response = HTTPResponse(
    headers: [
      "Content-Type": "text/html; charset=utf-8",
      // Nothing that a name or a response holds can load or run anything.
      "Content-Security-Policy":
        "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; "
        + "connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'",
    ],
    body: Array(Self.text.utf8))

  private static let text = """
    <!doctype html>
    <html lang="en">
    <head>
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width">
    <meta name="color-scheme" content="light dark">
    <title>sensor-fleet</title>
    <link rel="icon" href="data:,">
    <style>
    \(Self.style)
    </style>
    </head>
    \(Self.content)
    <script>
    "use strict";
    \(Self.elementsScript)
    \(Self.fleetScript)
    \(Self.axisScript)
    \(Self.chartScript)
    \(Self.seriesScript)
    \(Self.searchScript)
    \(Self.deviceScript)
    </script>
    </body>
    </html>

    """
}
