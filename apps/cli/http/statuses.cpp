#include "hanse/cli/http/statuses.hpp"

namespace hanse::app::ingress {
namespace {

int status_of_unhandled(errc code) {
  switch (code) {
  case errc::schema_mismatch:
  case errc::bad_type:
  case errc::bad_value:
  case errc::too_deep:
  case errc::constraint:
    return 400;
  case errc::permission_denied:
  case errc::untrusted:
    return 403;
  case errc::too_long:
    return 413;
  case errc::queue_full:
  case errc::table_full:
  case errc::rate_limited:
    return 429;
  case errc::unsupported_protocol:
  case errc::unsupported_version:
    return 502;
  case errc::expired:
  case errc::timed_out:
    return 504;
  default:
    return 503;
  }
}

/// A handler can return any code, such as the `queue_full` of a call that it has made after other work.
int status_of_failed(errc code) {
  switch (code) {
  case errc::permission_denied:
    return 403;
  case errc::not_found:
    return 404;
  case errc::already_exists:
    return 409;
  case errc::engine_error:
  case errc::internal:
  case errc::in_doubt:
    return 500;
  default:
    return 422;
  }
}

} // namespace

http_response response_to(const failure& what) {
  if (what.outcome == outcome::failed) return error_response(status_of_failed(what.why.code), what.why, "failed");
  if (what.outcome == outcome::in_doubt || what.why == errc::in_doubt) return error_response(500, what.why, "in_doubt");
  return refusal(status_of_unhandled(what.why.code), what.why);
}

} // namespace hanse::app::ingress
