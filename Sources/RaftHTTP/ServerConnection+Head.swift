/// HEAD works wherever GET does (RFC 9110 §9.3.2), also with a screen and a handler that know only GET.
extension ServerConnection {
  /// The methods with which the handler may get a HEAD request: those that the screen permits.
  enum HeadHandling {
    case asHead
    case asGet
    /// As GET if the handler has no route for HEAD.
    case asBoth
  }

  /// Screens the present request, which is a HEAD request, as GET too.
  func screenAsGet(_ head: RequestHead) {
    var request = self.request(head)
    request.method = .get
    let screening = self.core.configuration.screen?(request) ?? .accept
    if case .reject(let response) = self.load.screening, response.status.meansNoRoute {
      (self.load.screening, self.load.headHandling) = (screening, .asGet)
    } else if case .reject = screening {
      self.load.headHandling = .asHead
    } else {
      self.load.headHandling = .asBoth
    }
  }

  /// The handler for the present request, which is a HEAD request.
  var headHandler: HTTPServer.Handler {
    { [handler = self.core.handler, handling = self.load.headHandling] request in
      if handling != .asGet {
        let response = await handler(request)
        guard handling == .asBoth, response.status.meansNoRoute else { return response }
      }
      var request = request
      request.method = .get
      return await handler(request)
    }
  }
}

extension HTTPStatus {
  fileprivate var meansNoRoute: Bool { [404, 405, 501].contains(self.code) }
}
