// Measures content between two node processes over TLS on loopback: putting it, getting it from the other node, and
// getting it again from the own store. Usage: content [MEBIBYTES [DIRECTORY]]
#include "bench/node_process.hpp"
#include "bench/rates.hpp"

namespace {

using namespace bench;
namespace fs = std::filesystem;

/// The process that gets the content. The parent sends the domain's ticket, and the capability once both are members.
int run_getter(const fs::path& directory) {
  bench_node n{2, directory};
  std::string ticket, urn, word;
  std::uint64_t size = 0;
  std::cin >> ticket;
  const auto advert = must(parse_domain_ticket(ticket), "ticket");
  n.enter(advert, 2);
  say("done");
  std::cin >> urn >> size;
  const get_request wish{.domain = advert.value.domain, .content = must(parse_eris_urn(urn), "capability")};
  const auto get = [&] {
    std::uint64_t came = 0;
    must(n.parts.blocks->get(wish,
                             [&came](byte_view part) -> expected<unit> {
                               came += part.size();
                               return ok();
                             }),
         "get");
    if (came != size) must<unit>(errc::bad_value, "size");
  };
  measure("get over TLS, from the other process", size, get);
  const auto stats = must(n.parts.blocks->report(), "report").domains.front().stats;
  say("  asked again after silence: " + std::to_string(stats.timeouts) + " of " + std::to_string(stats.fetched) +
      " blocks\ndone");
  std::cin >> word; // meanwhile, the other process prints its costs
  measure("get again, from the own store", size, get);
  say("done");
  return 0;
}

void run(std::uint64_t size_bytes, const fs::path& directory) {
  measure_hashing(size_bytes);
  std::fflush(stdout);
  node_process getter{[&] { return run_getter(directory / "getter"); }};
  const auto tell = [&getter](const std::string& line) {
    getter.tell(line);
    getter.line("done", true);
  };
  bench_node n{1, directory / "putter"};
  const auto advert = domain_of(n.parts.node->ticket());
  n.enter(advert, 1);
  tell(to_ticket(advert));
  std::optional<content_kept> kept;
  measure("put, durable", size_bytes, [&] {
    sample_source source;
    byte_view left;
    std::uint64_t made = 0;
    kept = must(n.parts.blocks->put({.domain = advert.value.domain, .replicas = 0},
                                    [&](std::span<std::byte> into) -> expected<std::size_t> {
                                      if (left.empty() && made < size_bytes) left = source.next(), made += piece;
                                      const auto size = std::min(into.size(), left.size());
                                      std::copy_n(left.begin(), size, into.begin());
                                      left = left.subspan(size);
                                      return size;
                                    }),
                "put");
  });
  measure("  of which the one that serves", size_bytes,
          [&] { tell(to_urn(kept->content) + " " + std::to_string(size_bytes)); });
  tell("on");
}

} // namespace

int main(int argc, char** argv) {
  const std::uint64_t size_bytes = (argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 256) * piece;
  const fs::path folder = argc > 2 ? argv[2] : fs::temp_directory_path();
  const auto directory = folder / ("hanse-bench-content-" + std::to_string(getpid()));
  for (const auto* part : {"getter", "putter"}) fs::create_directories(directory / part);
  run(size_bytes, directory);
  fs::remove_all(directory);
}
