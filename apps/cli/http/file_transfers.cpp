#include "hanse/cli/http/file_transfers.hpp"

#include "hanse/cli/content/content_client.hpp"
#include "hanse/text/json/json_document.hpp"

#include <format>

namespace hanse::app::ingress {
namespace {

constexpr std::size_t http_transfers_max = 32; ///< each has two threads; the node runs 40 for all its programs
constexpr std::uint64_t asked_replicas_max = 64;

std::size_t open_transfers = 0;

/// Runs a transfer beside the loop of fibers, because it blocks.
expected<unit> run_transfer(const std::function<expected<unit>()>& work) {
  if (open_transfers == http_transfers_max)
    return error{errc::queue_full, std::format("{} files are under way; try again", http_transfers_max)};
  auto result = ok();
  ++open_transfers;
  const auto ran = run_blocking([&] {
    try {
      result = work();
    } catch (const std::exception&) {
      result = error{errc::queue_full, "the transfer lacks memory or a thread; try again"};
    }
  });
  --open_transfers;
  return ran ? result : ran;
}

http_response response_to_transfer(const error& why, const std::filesystem::path& socket) {
  if (is_not_up(why, socket)) return refusal(503, {errc::unreachable, no_node_at(socket).detail});
  if (why == errc::threshold_not_met) return response_to({why, outcome::failed}); // the node keeps the file
  if (why == errc::truncated) return refusal(400, why);
  if (why == errc::not_found) return refusal(404, why);
  if (why == errc::table_full) return refusal(507, why);
  return response_to({why});
}

} // namespace

http_response put_file(const std::filesystem::path& socket, const std::string& domain, const http_request& request) {
  nlohmann::json answer;
  const auto done = run_transfer([&]() -> expected<unit> {
    HANSE_TRY(const auto lease_ms, request.number("lease_ms", content_lease_max_ms));
    HANSE_TRY(const auto replicas, request.number("replicas", asked_replicas_max));
    const content_put_request wanted{.domain = domain, .lease_ms = lease_ms.value_or(0), .replicas = replicas};
    HANSE_TRY(const auto put, content_client{socket}.put_stream(wanted, request.read_body));
    answer = {{"content", put.content}, {"bytes", put.bytes}};
    return ok();
  });
  if (done) return {200, to_line(answer)};
  const bool may_be_stored = done.code() == errc::link_closed || done.code() == errc::timed_out;
  return may_be_stored ? response_to({done.error(), outcome::in_doubt}) : response_to_transfer(done.error(), socket);
}

http_response get_file(const std::filesystem::path& socket, const std::string& domain, const http_request& request) {
  const auto capability = request.headers.find("Hanse-Capability");
  if (!capability)
    return refusal(400, {errc::bad_value, "send the file's capability in the header \"Hanse-Capability: urn:eris:…\""});
  const content_get_request wanted{.content = *capability, .domain = domain, .is_raw = true, .is_confined = true};
  const auto serve = [socket, wanted](const stream_writer& write) -> std::optional<http_response> {
    const auto pass_on = [&write](byte_view part) { return write(as_text(part)) ? ok() : error{errc::cancelled}; };
    const auto done = run_transfer([&] { return content_client{socket}.get_stream(wanted, pass_on); });
    if (done) return std::nullopt;
    return response_to_transfer(done.error(), socket);
  };
  return {.content_type = "application/octet-stream",
          .headers = {{{"Cache-Control", "no-store"}}}, // all files of a domain have one URL
          .stream = serve};
}

} // namespace hanse::app::ingress
