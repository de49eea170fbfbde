// Puts and fetches files, as `hanse put` and `hanse get` do. Only a small part of a file is in memory at a time.
#pragma once

#include "hanse/cli/http/statuses.hpp"

#include <filesystem>

namespace hanse::app::ingress {

/// Stores the request's body, and answers with its capability.
http_response put_file(const std::filesystem::path& socket, const std::string& domain, const http_request& request);

/// Answers with the file whose capability is in the header Hanse-Capability.
http_response get_file(const std::filesystem::path& socket, const std::string& domain, const http_request& request);

} // namespace hanse::app::ingress
