// hanse put, hanse get: content in and out of a domain, from files, directories and pipes. hanse block …, hanse spool
// ls: what a node stores of it.
#include "hanse/cli/content/content_client.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/units.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <cerrno>
#include <cmath>
#include <cstdio>
#include <iostream>
#include <mutex>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::uint32_t page_size = 1024; // entries in one answer
constexpr std::size_t bar_width = 30;     // columns
constexpr double smoothing = 0.3;         // weight of the newest rate; larger means that the shown rate changes faster

struct put_options {
  std::string what, lease;
  content_put_request request;
};

struct get_options {
  std::string output;
  content_get_request request;
};

/// Shows the progress of a transfer in one line of a terminal: a bar if the size is known, the rate, the sources. The
/// line is overwritten with each update and removed at the end.
class transfer_meter {
public:
  /// Prints nothing if `on` is false. `out` must outlive the meter.
  transfer_meter(std::ostream& out, bool on) : out_(out), on_(on) {}
  ~transfer_meter() { clear(); }
  transfer_meter(const transfer_meter&) = delete;
  transfer_meter& operator=(const transfer_meter&) = delete;

  /// Sets the size of the whole transfer, which the bar needs.
  void expect(std::uint64_t bytes) { expected_ = bytes; }

  /// Shows that `bytes` are transferred, and then the text `more`.
  void show(std::uint64_t bytes, const std::string& more) {
    if (!on_) return;
    const auto now = std::chrono::steady_clock::now();
    const auto seconds = std::chrono::duration<double>(now - at_).count();
    if (shown_ && seconds <= 0.05) return; // a directory reports every file
    if (seconds > 0.05 && bytes >= before_) {
      const auto latest = static_cast<double>(bytes - before_) / seconds;
      rate_ = rate_ == 0 ? latest : smoothing * latest + (1 - smoothing) * rate_;
      before_ = bytes;
    }
    at_ = now;
    out_ << "\r\x1b[K"; // clears the line
    if (expected_ != 0) {
      const auto part = std::min(1.0, static_cast<double>(bytes) / static_cast<double>(expected_));
      const auto full = static_cast<std::size_t>(part * bar_width);
      out_ << '[' << std::string(full, '#') << std::string(bar_width - full, '-') << "] "
           << static_cast<int>(part * 100) << "%  ";
    }
    out_ << size_text(bytes) << "  " << size_text(static_cast<std::uint64_t>(rate_)) << "/s";
    if (!more.empty()) out_ << "  " << more;
    out_ << std::flush;
    shown_ = true;
  }
  void clear() {
    if (std::exchange(shown_, false)) out_ << "\r\x1b[K" << std::flush;
  }

private:
  std::ostream& out_;
  bool on_;
  bool shown_ = false;
  std::uint64_t expected_ = 0;
  std::uint64_t before_ = 0;
  double rate_ = 0; ///< bytes a second, smoothed
  steady_time at_ = steady_now();
};

/// Runs a transfer: Ctrl-C cancels it cleanly, and a terminal shows its progress.
struct transfer {
  explicit transfer(command_context& c) : meter(std::cerr, !c.json && ::isatty(STDERR_FILENO) == 1) {
    client.socket = c.socket();
    client.cancel = &interrupts.abort;
  }

  /// Shows the progress lines of a Request with the text that `describe` makes of them.
  template <request_type Request>
  void follow(std::string (*describe)(const typename Request::progress&)) {
    client.on_progress = [this, describe](const json& line) {
      const auto progress = read_reply<typename Request::progress>(line);
      const std::lock_guard lock{mutex};
      if (progress) meter.show(progress->bytes, files + describe(*progress));
    };
  }

  void count_files(const std::string& count, std::uint64_t bytes_in_all) {
    const std::lock_guard lock{mutex};
    files = count + " files  ";
    meter.expect(bytes_in_all);
  }

  interrupt_watch interrupts;
  std::mutex mutex; ///< guards the next two while a folder is under way
  transfer_meter meter;
  std::string files;
  content_client client;
};

std::string describe_put(const content_put_request::progress& p) {
  if (p.spread_blocks == 0) return {};
  return "replicated: " + std::to_string(p.spread_blocks) + " blocks, " + std::to_string(p.replicas) + " complete";
}

std::string describe_get(const content_get_request::progress& p) {
  return p.sources == 0 ? "" : "from " + std::to_string(p.sources) + (p.sources == 1 ? " node" : " nodes");
}

std::string_view advice_for_refusal(const std::string& refusal) {
  if (refusal.find("table_full") != std::string::npos)
    return "A member's quota is full. Free space there, or take this content back with hanse remove.";
  if (refusal.find("untrusted") != std::string::npos)
    return "The operator of the node that refuses can raise its trust with hanse trust. Then put it again.";
  return "See who is online: hanse domain members DOMAIN. Put it again when more members are online.";
}

/// Content that lacks replicas stays at the node, so its capability is printed in spite of the error.
void fail_to_put(command_context& c, const put_options& o, const error& why) {
  const auto left = why.detail.rfind("urn:eris:"); // the error ends with it
  if (why != errc::threshold_not_met || left == std::string::npos) return c.fail_to_ask("put " + o.what, why);
  if (!c.json) c.out << why.detail.substr(left) << std::endl;
  c.fail("put " + o.what, {why.code, why.detail + "\n       " + std::string{advice_for_refusal(why.detail)}});
}

void put_directory(command_context& c, const put_options& o, const content_put_request& request, transfer& t) {
  internal::folder_reader folder;
  const auto& all = folder.all();
  const auto count = [&] {
    t.count_files(std::to_string(folder.files_read()) + " of " + std::to_string(all.files), all.bytes);
  };
  const auto opened = folder.open(o.what, [&t] { return t.interrupts.abort.is_set(); });
  count();
  const auto put = opened ? t.client.put_folder(request, folder, count) : opened.error();
  t.meter.clear();
  if (!put) return fail_to_put(c, o, put.error());
  for (const auto& path : folder.left_out())
    c.err << "hanse: left out " << printable(path) << ": neither a file nor a directory\n";
  const json answer{
      {"content", put->content},    {"bytes", put->bytes},           {"files", all.files},
      {"directories", all.folders}, {"left_out", folder.left_out()}, {"replicas_least", put->replicas.size()}};
  c.print(answer, [&] { c.out << put->content << std::endl; });
}

void put(command_context& c, const put_options& o) {
  auto request = o.request;
  if (!o.lease.empty()) {
    const auto span = parse_quantity(o.lease, number_unit::milliseconds);
    if (!span || *span == 0) return c.usage_error("--lease takes a time with its unit, such as 7d or 1h30m");
    if (*span > content_lease_max_ms)
      return c.usage_error("a lease has at most " + std::to_string(content_lease_max_ms / 86'400'000) +
                           " days; without --lease this node keeps the content for ever");
    request.lease_ms = *span;
  }
  transfer t{c};
  t.follow<content_put_request>(describe_put);
  std::error_code ignored;
  if (o.what != "-" && fs::is_directory(o.what, ignored)) return put_directory(c, o, request, t);
  unique_fd opened;
  if (o.what != "-") {
    auto file = open_file(o.what);
    if (!file) return c.fail("open the file", file.error());
    opened = std::move(*file);
    if (const auto size = fs::file_size(o.what, ignored); !ignored) t.meter.expect(size);
  }
  const auto answer = t.client.ask(request, opened ? opened.get() : STDIN_FILENO);
  t.meter.clear();
  if (!answer) return fail_to_put(c, o, answer.error());
  c.print(*answer, [&] { c.out << answer->content << std::endl; });
}

void get_directory(command_context& c, const get_options& o, transfer& t) {
  internal::folder_writer folder;
  const auto& done = folder.written();
  const auto count = [&] { t.count_files(std::to_string(done.files), folder.bytes_in_all()); };
  auto got = folder.open(o.output);
  if (got) got = t.client.get_folder(o.request, folder, count);
  t.meter.clear();
  if (!got && got.error().detail.ends_with("raw bytes")) got = error{got.code(), got.error().detail + " with --raw"};
  if (!got) return c.fail_to_ask("get the directory", got.error());
  c.print({{"files", done.files}, {"directories", done.folders}, {"bytes", done.bytes}},
          [&] { c.err << done.files << " files, " << done.folders << " directories in " << o.output << '\n'; });
}

void get_and_keep(command_context& c, const get_options& o, transfer& t) {
  const auto answer = t.client.ask(o.request);
  t.meter.clear();
  if (!answer) return c.fail_to_ask("keep the content", answer.error());
  c.print({{"content", answer->content}, {"domain", to_string(answer->domain)}},
          [&] { c.out << answer->content << std::endl; });
}

void get(command_context& c, const get_options& o) {
  if (o.output.empty() && !o.request.is_kept) return c.usage_error("--output is required, unless you give --keep");
  if (o.output == "-" && c.json)
    return c.usage_error("with --json give a file to -o, since the answer goes to standard output");
  transfer t{c};
  t.follow<content_get_request>(describe_get);
  if (o.request.is_kept) return get_and_keep(c, o, t);
  std::error_code ignored;
  if (o.output != "-" && !o.request.is_raw && (o.output.ends_with('/') || fs::is_directory(o.output, ignored)))
    return get_directory(c, o, t);
  const auto answer = o.output == "-" ? t.client.ask(o.request, STDOUT_FILENO) : t.client.get_file(o.request, o.output);
  t.meter.clear();
  if (answer.code() == errc::bad_type) {
    if (o.output != "-") return get_directory(c, o, t);
    return c.fail("get the content",
                  {errc::bad_type, "it is a directory; get it with -o DIR, or the bytes of its listing with --raw"});
  }
  if (!answer) return c.fail_to_ask("get the content", answer.error());
  if (c.json) return c.print(*answer, [] {});
  if (::isatty(STDERR_FILENO) != 1) return;
  c.err << answer->bytes << " bytes, " << answer->blocks_fetched << " blocks fetched from " << answer->sources.size()
        << " nodes\n";
}

void remove_content(command_context& c, const content_remove_request& request) {
  auto answer = ask_node(c.socket(), request, std::chrono::hours{1});
  if (!answer && answer.error().detail.starts_with("this node has no record"))
    answer =
        error{errc::not_found, answer.error().detail + "; a file in a directory goes with the directory, and "
                                                       "other content, such as a download or a replica, needs --force"};
  if (!answer) return c.fail_to_ask("remove the content", answer.error());
  c.print({{"blocks", answer->blocks}},
          [&] { c.out << "removed " << answer->blocks << " blocks that no other content needs\n"; });
}

/// How much of the quota is used, in percent.
std::string used(const block_stat_request::domain_blocks& d) {
  if (d.quota_bytes == 0) return d.bytes == 0 ? "" : "over";
  const auto part = static_cast<double>(d.bytes) / static_cast<double>(d.quota_bytes);
  return std::to_string(static_cast<int>(std::ceil(std::min(part, 9.99) * 100))) + " %";
}

void print_blocks(command_context& c, const block_stat_request::reply& answer) {
  text_table table{
      {"domain", "protocol", ">blocks", ">stored", ">quota", ">used", ">members", ">fetched", ">served", "why not"}};
  for (const auto& d : answer.domains)
    table.add({d.name.empty() ? to_string(d.domain) : printable(d.name), printable(d.protocol),
               std::to_string(d.blocks), size_text(d.bytes), size_text(d.quota_bytes), used(d),
               std::to_string(d.members), std::to_string(d.fetched), std::to_string(d.served),
               d.why ? printable(d.why->code + ": " + d.why->detail) : ""});
  table.print(c.out);
  c.out << "damaged " << answer.corrupt << ", checked " << answer.scrubbed << ", leases ended " << answer.expired
        << ", under way: " << answer.gets_under_way << " gets, " << answer.puts_under_way << " puts\n";
}

void list_blocks(command_context& c) {
  for (block_list_request request{.count = page_size}; c.out;) {
    const auto page = c.ask("list the blocks", request);
    if (!page) return;
    for (const auto& b : page->blocks) {
      if (c.json) {
        c.out << to_line(message_of(b)) << '\n';
        continue;
      }
      c.out << to_hex(b.block) << ' ' << b.size << (b.is_damaged ? " damaged" : "");
      for (const auto& l : b.leases)
        c.out << ' ' << to_string(l.domain) << (l.until_ms ? " until " + std::to_string(*l.until_ms) : "");
      c.out << '\n';
    }
    if (page->blocks.size() < page_size) return;
    request.after = page->blocks.back().block;
  }
}

void list_spool(command_context& c) {
  spool_list_request request{.count = page_size};
  std::vector<spooled_file> files;
  std::optional<spool_list_request::reply> spool;
  do {
    if (!files.empty()) request.after = files.back().file;
    spool = c.ask("list the bundles", request);
    if (!spool) return;
    files.insert(files.end(), spool->files.begin(), spool->files.end());
  } while (spool->files.size() == request.count);
  spool->files = std::move(files);
  c.print(*spool, [&] {
    text_table table{{"for", "name", ">size", ">expires in", "file"}};
    for (const auto& f : spool->files)
      table.add({f.recipient ? to_string(*f.recipient).substr(0, 11) : "(no bundle)",
                 f.here ? "(here)" : printable(f.name), size_text(f.size),
                 !f.expires_ms                    ? ""
                 : *f.expires_ms <= spool->now_ms ? "expired"
                                                  : duration_text((*f.expires_ms - spool->now_ms) * 1000),
                 printable(f.file)});
    table.print_or(c.out, "no bundles in " + printable(spool->directory.string()));
  });
}

void collect_blocks(command_context& c) {
  const auto answer = c.ask("collect", block_gc_request{}, std::chrono::minutes{2});
  if (answer) c.print(*answer, [&] { c.out << "leases ended: " << answer->ended << '\n'; });
}

void erase_blocks(command_context& c, const block_erase_request& request) {
  const auto answer = c.ask("erase the content", request, std::chrono::hours{1});
  if (answer) c.print(*answer, [&] { c.out << "erased " << answer->blocks << " blocks\n"; });
}

void verify_blocks(command_context& c) {
  transfer t{c};
  t.client.on_progress = [&t](const json& line) {
    if (const auto p = read_reply<block_verify_request::progress>(line))
      t.meter.show(0, std::to_string(p->checked) + " blocks, " + std::to_string(p->corrupt) + " damaged");
  };
  const auto answer = t.client.ask(block_verify_request{});
  t.meter.clear();
  if (!answer) return c.fail_to_ask("verify the blocks", answer.error());
  c.print(*answer, [&] { c.out << answer->checked << " blocks checked, " << answer->corrupt << " damaged\n"; });
  if (answer->corrupt == 0) return;
  c.exit_code = exit_failed;
  c.err << "hanse: damaged blocks are no longer served, and are fetched again from other members\n"
           "       Check the disk, which is the usual cause.\n";
}

} // namespace

void add_content_commands(CLI::App& program, command_context& context) {
  auto [p, put_to] = add_command(
      program, context, "put", "Store a file, a directory or standard input in a domain and print its capability", put,
      "Everybody who has the capability can read the content, and nobody else can.\n\n"
      "Example:\n  hanse put report.pdf --replicas 3\n  tar c photos | hanse put - --domain lab --lease 4w");
  p.add_option("WHAT", put_to.what, "A file, a directory, or - for standard input")->required();
  p.add_option("--domain", put_to.request.domain, "The domain to store it in; needed only if the node is in several");
  p.add_option("--replicas", put_to.request.replicas,
               "How many other members must store it, too; by default one gets it in the background, and only a "
               "temporary node waits for that")
      ->check(CLI::Range(0, 64));
  p.add_option("--lease", put_to.lease, "How long to keep it, such as 7d; by default for ever");
  auto* alone =
      p.add_flag("--private", put_to.request.is_private, "Share no block even with this node's other content");
  p.add_flag("--shared", put_to.request.is_shared,
             "Share blocks with equal content of other members, who can then confirm a guess of it")
      ->excludes(alone);

  auto [g, get_from] =
      add_command(program, context, "get", "Fetch content by its capability, from several members at once", get,
                  "An interrupted get continues where it stopped, because the node keeps fetched blocks for a day.\n\n"
                  "Example:\n  hanse get urn:eris:… -o report.pdf\n  hanse get urn:eris:… -o photos/");
  g.add_option("CAPABILITY", get_from.request.content, "The capability that hanse put printed: urn:eris:…")->required();
  auto* output =
      g.add_option("-o,--output", get_from.output, "A new file, a new or empty directory, or - for standard output");
  g.add_option("--domain", get_from.request.domain,
               "The domain to fetch it from; needed only if the node is in several");
  g.add_flag("--raw", get_from.request.is_raw, "Write the bytes of the content, even if they describe a directory");
  auto* keep = g.add_flag("--keep", get_from.request.is_kept,
                          "Write no file, but store it at this node under the same capability");
  keep->excludes(output);
  g.add_option("--from", get_from.request.from, "The member to tell that it no longer has the last copy")->needs(keep);

  auto [r, unwanted] = add_command(
      program, context, "remove", "Remove content that was put at this node, and its replicas", remove_content,
      "Blocks that other content needs stay. Other members drop their replicas when they next meet this node.\n\n"
      "Example:\n  hanse remove urn:eris:…");
  r.add_option("CAPABILITY", unwanted.content, "The capability that hanse put printed: urn:eris:…")->required();
  r.add_option("--domain", unwanted.domain, "The domain that it is in; needed only if the node is in several");
  r.add_flag("--force", unwanted.force,
             "Also remove content without a record of a put here, such as a download or a replica; the same member's "
             "other replicas may lose blocks");
}

void add_block_commands(CLI::App& program, command_context& context) {
  auto& b =
      add_group(program, "block", "Count, list, clean up and verify the blocks that a node stores", "hanse block stat");
  add_question<block_stat_request>(b, context, "stat", "Show blocks, bytes, quota and traffic of each domain",
                                   "hanse block stat --json", "ask for the blocks", print_blocks);
  add_command(b, context, "ls", "List every block with its size and leases", list_blocks, "Example:\n  hanse block ls");
  add_command(b, context, "gc", "Remove blocks whose leases have ended; the node also does this by itself",
              collect_blocks, "Example:\n  hanse block gc");
  add_command(b, context, "verify", "Read and check every block; fail if one is damaged", verify_blocks,
              "Example:\n  hanse block verify");
  auto [erasing, e] = add_command(
      b, context, "erase", "Erase what this node stores for a domain that it has left, or for a former member",
      erase_blocks, "Other nodes keep their copies.\n\nExample:\n  hanse block erase lab --force");
  erasing.add_option("DOMAIN", e.domain, "The domain's identity, or its name")->required();
  erasing.add_option("--member", e.member, "Erase only the replicas of the former member with this identity");
  erasing.add_flag("--force", e.force, "Erase the files although they may be the last copies");

  auto& s = add_group(program, "spool", "Show the bundles that wait in a node's spool directory", "hanse spool ls");
  add_command(s, context, "ls", "List every bundle with its receiver, size and expiry", list_spool,
              "Example:\n  hanse spool ls --json");
}

} // namespace hanse::app
