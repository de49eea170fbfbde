// The OpenAPI 3.1 document, which comes from the descriptions that the engines give now.
#pragma once

#include "hanse/cli/http/services.hpp"

namespace hanse::app::ingress {

/// A service that does not answer has no paths, and the document's description names it.
nlohmann::json openapi_document(std::deque<service>& services, const served_names& names);

} // namespace hanse::app::ingress
