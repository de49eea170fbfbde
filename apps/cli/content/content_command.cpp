// hanse put, hanse get: content in and out of a domain, from files, directories and pipes. hanse block …, hanse spool
// ls: what a node stores of it.
#include "hanse/cli/content/content_tree.hpp"
#include "hanse/cli/request_command.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/text/json/units.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <cerrno>
#include <cmath>
#include <cstdio>
#include <iostream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr std::uint32_t page_size = 1024;     // entries in one answer
constexpr std::size_t bar_width = 30;         // columns
constexpr std::uint64_t lease_max_days = 400; // as in block_store_config
constexpr double smoothing = 0.3; // weight of the newest rate; larger means that the shown rate changes faster

struct put_options {
  std::string what, domain, lease;
  std::optional<std::uint32_t> replicas;
  bool is_private = false, is_shared = false;
};

struct get_options {
  std::string content, domain, output, from;
  bool is_raw = false, is_kept = false;
};

struct remove_options {
  std::string content, domain;
  bool force = false;
};

struct erase_options {
  std::string domain, member;
  bool force = false;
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
  transfer(command_context& c, const std::string& domain) : meter(std::cerr, !c.json && ::isatty(STDERR_FILENO) == 1) {
    client.socket = c.socket();
    client.domain = domain;
    client.cancel = &interrupts.abort;
    client.on_progress = [this](const json& line) {
      const auto sources = line.value("sources", std::uint64_t{0});
      std::string more;
      if (sources != 0) more = "from " + std::to_string(sources) + (sources == 1 ? " node" : " nodes");
      if (line.value("spread_blocks", std::uint64_t{0}) != 0)
        more = "replicated: " + std::to_string(line["spread_blocks"].get<std::uint64_t>()) + " blocks, " +
               std::to_string(line.value("replicas", std::uint64_t{0})) + " complete";
      if (done.files_in_all != 0) {
        meter.expect(done.bytes_in_all);
        more = std::to_string(done.files) + " of " + std::to_string(done.files_in_all) + " files  " + more;
      }
      meter.show(done.bytes + line.value("bytes", std::uint64_t{0}), more);
    };
  }

  interrupt_watch interrupts;
  transfer_meter meter;
  tree_summary done; ///< files of a directory that are complete
  content_client client;
};

std::string_view advice_for_refusal(const std::string& refusal) {
  if (refusal.find("table_full") != std::string::npos)
    return "A member's quota is full. Make room there, or take this content back with hanse remove.";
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

void put_directory(command_context& c, const put_options& o, transfer& t) {
  const auto& done = t.done;
  auto content = put_tree(t.client, o.what, t.done);
  t.meter.clear();
  if (!content) return fail_to_put(c, o, content.error());
  for (const auto& path : done.left_out)
    c.err << "hanse: left out " << printable(path) << ": neither a file nor a directory\n";
  json answer{{"content", *content},       {"bytes", done.bytes},
              {"files", done.files},       {"directories", done.directories},
              {"left_out", done.left_out}, {"replicas_least", done.replicas}};
  c.print(answer, [&] { c.out << *content << std::endl; });
}

void put(command_context& c, const put_options& o) {
  std::uint64_t lease_ms = 0;
  if (!o.lease.empty()) {
    const auto span = parse_quantity(o.lease, number_unit::milliseconds);
    if (!span || *span == 0) return c.usage_error("--lease takes a time with its unit, such as 7d or 1h30m");
    if (*span > lease_max_days * 86'400'000)
      return c.usage_error("a lease has at most " + std::to_string(lease_max_days) +
                           " days; without --lease this node keeps the content for ever");
    lease_ms = *span;
  }
  transfer t{c, o.domain};
  t.client.is_private = o.is_private;
  t.client.is_shared = o.is_shared;
  t.client.lease_ms = lease_ms;
  t.client.replicas = o.replicas;
  std::error_code ignored;
  if (o.what != "-" && fs::is_directory(o.what, ignored)) return put_directory(c, o, t);
  unique_fd opened;
  if (o.what != "-") {
    auto file = open_file(o.what);
    if (!file) return c.fail("open the file", file.error());
    opened = std::move(*file);
    if (const auto size = fs::file_size(o.what, ignored); !ignored) t.meter.expect(size);
  }
  auto answer = t.client.put(opened ? opened.get() : STDIN_FILENO);
  t.meter.clear();
  if (!answer) return fail_to_put(c, o, answer.error());
  c.print(*answer, [&] { c.out << field(*answer, "content") << std::endl; });
}

void get_directory(command_context& c, const get_options& o, transfer& t) {
  const auto& done = t.done;
  auto got = get_tree(t.client, o.content, o.output, t.done);
  t.meter.clear();
  if (!got) return c.fail_to_ask("get the directory", got.error());
  c.print({{"files", done.files}, {"directories", done.directories}, {"bytes", done.bytes}},
          [&] { c.err << done.files << " files, " << done.directories << " directories in " << o.output << '\n'; });
}

/// Gives a file its name, unless another file has got it meanwhile.
expected<unit> rename_without_replacing(const fs::path& from, const fs::path& to) {
  if (::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) return ok();
  if (errno != EINVAL && errno != ENOSYS) return io_failure(to, errno);
  std::error_code ignored; // some file systems, such as NFS, lack that flag
  if (fs::exists(fs::symlink_status(to, ignored))) return io_failure(to, EEXIST);
  if (::rename(from.c_str(), to.c_str()) != 0) return io_failure(to, errno);
  return ok();
}

bool is_unwanted_manifest(const get_options& o, const json& answer) {
  return !o.is_raw && answer.value("directory", false);
}

/// Writes the file under another name until it is complete. Leaves no file if the content is a directory. A single
/// file has no stored mode, so only its owner may read it.
expected<json> get_file(const get_options& o, transfer& t) {
  const fs::path file = o.output, part = temporary_name_beside(file);
  std::error_code ignored;
  if (fs::exists(fs::symlink_status(file, ignored)))
    return error{errc::already_exists, file.string() + " already exists"};
  const unique_fd fd{::open(part.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
  if (!fd) return io_failure(file, errno);
  auto answer = t.client.get(o.content, fd.get());
  if (answer && !is_unwanted_manifest(o, *answer)) {
    const auto named = ::fsync(fd.get()) == 0 ? rename_without_replacing(part, file) : io_failure(file, errno);
    if (named) return answer;
    answer = named.error();
  }
  fs::remove(part, ignored);
  return answer;
}

void get_and_keep(command_context& c, const get_options& o) {
  transfer t{c, o.domain};
  const auto answer = keep_content(t.client, o.content, o.from);
  t.meter.clear();
  if (!answer) return c.fail_to_ask("keep the content", answer.error());
  c.print({{"content", answer->at("content")}, {"domain", answer->at("domain")}},
          [&] { c.out << field(*answer, "content") << std::endl; });
}

void get(command_context& c, const get_options& o) {
  if (o.is_kept) return get_and_keep(c, o);
  if (o.output.empty()) return c.usage_error("--output is required, unless you give --keep");
  if (o.output == "-" && c.json)
    return c.usage_error("with --json give a file to -o, since the answer goes to standard output");
  transfer t{c, o.domain};
  std::error_code ignored;
  if (o.output != "-" && !o.is_raw && (o.output.ends_with('/') || fs::is_directory(o.output, ignored)))
    return get_directory(c, o, t);
  auto answer = o.output == "-" ? t.client.get(o.content, STDOUT_FILENO) : get_file(o, t);
  t.meter.clear();
  if (!answer) return c.fail_to_ask("get the content", answer.error());
  if (is_unwanted_manifest(o, *answer)) {
    if (o.output != "-") return get_directory(c, o, t);
    return c.fail("get the content", {errc::bad_type, "it is a directory, and only its manifest was written; "
                                                      "get it with -o DIR, or accept these bytes with --raw"});
  }
  if (c.json) return c.print(*answer, [] {});
  if (::isatty(STDERR_FILENO) != 1) return;
  c.err << answer->at("bytes") << " bytes, " << answer->at("blocks_fetched") << " blocks fetched from "
        << answer->at("sources").size() << " nodes\n";
}

void remove_content(command_context& c, const remove_options& o) {
  transfer t{c, o.domain};
  const auto parts = o.force ? parts_of(t.client, o.content) : std::vector{o.content};
  t.meter.clear();
  if (!parts) return c.fail_to_ask("remove the content", parts.error());
  std::uint64_t blocks = 0;
  for (const auto& part : *parts) {
    const json request{{"command", "content_remove"}, {"domain", o.domain}, {"content", part}, {"force", o.force}};
    auto answer = ask_node(t.client.socket, request, std::chrono::hours{1}, t.client.cancel);
    if (!answer && answer.error().detail.starts_with("this node has no record"))
      answer = error{errc::not_found, answer.error().detail +
                                          "; a file in a directory goes with the directory, and "
                                          "a download, a replica or content of release 0.2 needs --force"};
    if (!answer) return c.fail_to_ask("remove the content", answer.error());
    blocks += answer->at("blocks").get<std::uint64_t>();
  }
  c.print({{"blocks", blocks}}, [&] { c.out << "removed " << blocks << " blocks that no other content needs\n"; });
}

std::string size_of(const json& object, const char* key) {
  return size_text(object.at(key).get<std::uint64_t>());
}

/// How much of the quota is used, in percent.
std::string used(const json& domain) {
  const auto data = domain.at("bytes").get<double>(), quota = domain.at("quota_bytes").get<double>();
  if (quota == 0) return data == 0 ? "" : "over";
  return std::to_string(static_cast<int>(std::ceil(std::min(data / quota, 9.99) * 100))) + " %";
}

void print_blocks(command_context& c, const json& answer) {
  text_table table{
      {"domain", "protocol", ">blocks", ">stored", ">quota", ">used", ">members", ">fetched", ">served", "why not"}};
  for (const auto& d : answer.at("domains"))
    table.add({field(d, "name", field(d, "domain")), field(d, "protocol"), field(d, "blocks"), size_of(d, "bytes"),
               size_of(d, "quota_bytes"), used(d), field(d, "members"), field(d, "fetched"), field(d, "served"),
               field(d, "why")});
  table.print(c.out);
  c.out << "damaged " << answer.at("corrupt") << ", checked " << answer.at("scrubbed") << ", leases ended "
        << answer.at("expired") << ", under way: " << answer.at("gets_under_way") << " gets, "
        << answer.at("puts_under_way") << " puts\n";
}

/// Asks page by page, so that any number of entries can be listed, and calls `use` for each page. A page starts after
/// the last entry of the page before, which is named by its member `next`. Returns false after an error.
bool ask_pages(command_context& c, const char* doing, const char* command, const char* list, const char* next,
               const std::function<void(const json& answer)>& use) {
  for (std::string after; c.out;) {
    const auto answer = c.ask(doing, {{"command", command}, {"after", after}, {"count", page_size}});
    if (!answer) return false;
    use(*answer);
    if (answer->at(list).size() < page_size) return true;
    after = answer->at(list).back().at(next).get<std::string>();
  }
  return false;
}

void list_blocks(command_context& c) {
  ask_pages(c, "list the blocks", "block_list", "blocks", "block", [&](const json& answer) {
    for (const auto& b : answer.at("blocks")) {
      if (c.json) {
        c.out << b.dump() << '\n';
        continue;
      }
      c.out << field(b, "block") << ' ' << b.at("size") << (b.at("damaged") == true ? " damaged" : "");
      for (const auto& l : b.at("leases"))
        c.out << ' ' << field(l, "domain") << (l.at("until_ms").is_null() ? "" : " until " + field(l, "until_ms"));
      c.out << '\n';
    }
  });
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
  const auto answer = c.ask("collect", {{"command", "block_gc"}}, std::chrono::minutes{2});
  if (answer) c.print(*answer, [&] { c.out << "leases ended: " << answer->at("ended") << '\n'; });
}

void erase_blocks(command_context& c, const erase_options& o) {
  const json request{{"command", "block_erase"}, {"domain", o.domain}, {"member", o.member}, {"force", o.force}};
  const auto answer = c.ask("erase the content", request, std::chrono::hours{1});
  if (answer) c.print(*answer, [&] { c.out << "erased " << answer->at("blocks") << " blocks\n"; });
}

void verify_blocks(command_context& c) {
  transfer t{c, ""};
  const auto answer = ask_node(
      c.socket(), {{"command", "block_verify"}}, transfer_silence, &t.interrupts.abort, -1, [&t](const json& line) {
        t.meter.show(0, field(line, "checked") + " blocks, " + field(line, "corrupt") + " damaged");
      });
  t.meter.clear();
  if (!answer) return c.fail_to_ask("verify the blocks", answer.error());
  c.print(*answer,
          [&] { c.out << answer->at("checked") << " blocks checked, " << answer->at("corrupt") << " damaged\n"; });
  if (answer->at("corrupt") == 0) return;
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
  p.add_option("--domain", put_to.domain, "The domain to store it in; needed only if the node is in several");
  p.add_option("--replicas", put_to.replicas,
               "How many other members must store it, too; by default none, or one at a temporary node")
      ->check(CLI::Range(0, 64));
  p.add_option("--lease", put_to.lease, "How long to keep it, such as 7d; by default for ever");
  auto* alone = p.add_flag("--private", put_to.is_private, "Share no block even with this node's other content");
  p.add_flag("--shared", put_to.is_shared,
             "Share blocks with equal content of other members, who can then confirm a guess of it")
      ->excludes(alone);

  auto [g, get_from] =
      add_command(program, context, "get", "Fetch content by its capability, from several members at once", get,
                  "An interrupted get continues where it stopped, because the node keeps fetched blocks for a day.\n\n"
                  "Example:\n  hanse get urn:eris:… -o report.pdf\n  hanse get urn:eris:… -o photos/");
  g.add_option("CAPABILITY", get_from.content, "The capability that hanse put printed: urn:eris:…")->required();
  auto* output =
      g.add_option("-o,--output", get_from.output, "A new file, a new or empty directory, or - for standard output");
  g.add_option("--domain", get_from.domain, "The domain to fetch it from; needed only if the node is in several");
  auto* raw = g.add_flag("--raw", get_from.is_raw, "Write the bytes of the content, even if they describe a directory");
  auto* keep =
      g.add_flag("--keep", get_from.is_kept, "Write no file, but store it at this node under the same capability");
  keep->excludes(output)->excludes(raw);
  g.add_option("--from", get_from.from, "The member to tell that it no longer has the last copy")->needs(keep);

  auto [r, unwanted] = add_command(
      program, context, "remove", "Remove content that was put at this node, and its replicas", remove_content,
      "Blocks that other content needs stay. Other members drop their replicas when they next meet this node.\n\n"
      "Example:\n  hanse remove urn:eris:…");
  r.add_option("CAPABILITY", unwanted.content, "The capability that hanse put printed: urn:eris:…")->required();
  r.add_option("--domain", unwanted.domain, "The domain that it is in; needed only if the node is in several");
  r.add_flag(
      "--force", unwanted.force,
      "Also remove a download, a replica or a put of release 0.2; the same member's other replicas may lose blocks");
}

void add_block_commands(CLI::App& program, command_context& context) {
  auto& b =
      add_group(program, "block", "Count, list, clean up and verify the blocks that a node stores", "hanse block stat");
  request_command(b, context, "stat", "Show blocks, bytes, quota and traffic of each domain", "hanse block stat --json",
                  "ask for the blocks", {{"command", "block_stat"}}, print_blocks);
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
