// The engines that come with the program.
#include "hanse/node/engines/interfaces.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/unique_fd.hpp"

#include <caf/init_global_meta_objects.hpp>
#include <caf/typed_response_promise.hpp>
#include <nlohmann/json.hpp>

#include <fstream>

#include <fcntl.h>
#include <unistd.h>

namespace hanse::engines {

namespace {

using nlohmann::json;
namespace fs = std::filesystem;

constexpr std::size_t file_part_size = 256 * 1024;  // bytes: well below a frame
constexpr std::size_t file_parts_under_way = 8;     // parts sent and not answered
constexpr std::uint64_t file_size_max = 1ull << 36; // bytes that a receiver takes
constexpr auto part_timeout = std::chrono::minutes{2};

struct echo_engine {
  explicit echo_engine(echo_actor::pointer) {}
  echo_actor::behavior_type make_behavior() {
    return {[](const std::string& text) { return text; }};
  }
};

struct calculator_engine {
  explicit calculator_engine(calculator_actor::pointer) {}
  calculator_actor::behavior_type make_behavior() {
    return {
        [](add_atom, int64_t a, int64_t b) {
          int64_t result = 0;
          return checked(__builtin_add_overflow(a, b, &result), result);
        },
        [](subtract_atom, int64_t a, int64_t b) {
          int64_t result = 0;
          return checked(__builtin_sub_overflow(a, b, &result), result);
        },
        [](multiply_atom, int64_t a, int64_t b) {
          int64_t result = 0;
          return checked(__builtin_mul_overflow(a, b, &result), result);
        },
    };
  }

  /// `result` is a reference, because computing `overflows` sets it.
  static caf::result<int64_t> checked(bool overflows, const int64_t& result) {
    if (overflows) return caf::make_error(caf::sec::invalid_argument, "the result does not fit 64 bits");
    return result;
  }
};

struct caller_engine {
  caller_engine(caller_actor::pointer self, engine_context context) : self(self), context(std::move(context)) {}
  caller_actor::behavior_type make_behavior() {
    return {[this](call_atom, const identity& who, int64_t a, int64_t b) -> caf::result<int64_t> {
      auto promise = self->make_response_promise<int64_t>();
      auto calculator = context.remote<calculator_actor>(who);
      compat::request(self, calculator, std::chrono::seconds{10}, add_atom_v, a, b)
          .then([promise](int64_t sum) mutable { promise.deliver(sum); },
                [promise](const caf::error& why) mutable { promise.deliver(why); });
      return promise;
    }};
  }
  caller_actor::pointer self;
  engine_context context;
};

struct counter_engine {
  explicit counter_engine(counter_actor::pointer) {}
  counter_actor::behavior_type make_behavior() {
    return {[this](count_atom, int64_t more) { return sum += more; }};
  }
  int64_t sum = 0;
};

/// Reads the text `key`, which is the only parameter that the engine may have.
expected<std::string> text_parameter(const std::string& parameters, const std::string& key) {
  const auto parsed = app::parse_json(parameters); // a path may have any bytes
  const auto all = parsed ? *parsed : json{};
  if (!all.is_object() || all.size() != all.count(key) || (all.contains(key) && !all[key].is_string()))
    return error{errc::bad_config, "the only parameter of this engine is \"" + key + "\", a string"};
  return all.value(key, "");
}

/// Returns the place of the file that a caller names, with all links resolved. Refuses a file outside of `folder`, and
/// a missing one in the same words, so that a caller learns nothing about other folders.
expected<fs::path> file_within(const fs::path& folder, const std::string& name) {
  if (folder.empty())
    return error{
        errc::permission_denied,
        R"(this file_sender has no directory to send from; its operator can name one with the parameter "dir")"};
  std::error_code failed;
  const auto top = fs::canonical(folder, failed);
  const auto file = failed ? fs::path{} : fs::canonical(top / name, failed);
  // A path must also stay inside as it is written. Otherwise "../FOLDER/../back" would show whether FOLDER exists.
  const auto goes_up = [](const fs::path& path) { return std::ranges::count(path, fs::path{".."}) > 0; };
  if (failed || goes_up(name) || goes_up(file.lexically_relative(top)))
    return error{errc::not_found, "the directory of this file_sender has no file " + name};
  return file;
}

/// Sends a file in parts, a few at a time, by reliable causal unicast. Parameters: {"dir": "the folder with the
/// files"}.
struct file_sender_engine {
  struct transfer {
    std::ifstream in;
    std::string hash;
    std::uint64_t size = 0, parts = 0, next = 0, answered = 0;
    bool ended = false;
    file_receiver_actor to;
    caf::typed_response_promise<std::string, std::uint64_t, std::uint64_t> promise;
  };

  file_sender_engine(file_sender_actor::pointer self, engine_context context, const std::string& parameters)
      : self(self), context(std::move(context)), dir(*text_parameter(parameters, "dir")) {}
  static expected<unit> check(const std::string& parameters) {
    HANSE_CHECK(text_parameter(parameters, "dir"));
    return ok();
  }

  file_sender_actor::behavior_type make_behavior() {
    return {[this](send_file_atom, const std::string& path,
                   const identity& receiver) -> caf::result<std::string, std::uint64_t, std::uint64_t> {
      const auto file = file_within(dir, path);
      if (!file) return to_caf(file.error());
      const auto digest = app::hash_file(*file);
      if (!digest) return to_caf(digest.error());
      auto t = std::make_shared<transfer>();
      t->in.open(*file, std::ios::binary);
      t->hash = to_hex(digest->hash.view());
      t->size = digest->size;
      t->parts = (t->size + file_part_size - 1) / file_part_size;
      remote_options options;
      options.reliable = true;
      options.ttl_ms = static_cast<std::uint32_t>(std::chrono::milliseconds{part_timeout}.count());
      t->to = context.remote<file_receiver_actor>(receiver, options);
      t->promise = self->make_response_promise<std::string, std::uint64_t, std::uint64_t>();
      compat::request(self, t->to, part_timeout, begin_atom_v, fs::path{path}.filename().string(), t->size, t->parts)
          .then([this, t] { send_more(t); }, [t](const caf::error& why) { t->promise.deliver(why); });
      return t->promise;
    }};
  }

  void send_more(const std::shared_ptr<transfer>& t) {
    while (!t->ended && t->next < t->parts && t->next - t->answered < file_parts_under_way) send_part(t);
    if (t->ended || t->answered < t->parts) return;
    t->promise.deliver(t->hash, t->size, t->parts);
    t->ended = true;
  }

  void send_part(const std::shared_ptr<transfer>& t) {
    caf::byte_buffer data(file_part_size);
    t->in.read(reinterpret_cast<char*>(data.data()), static_cast<std::streamsize>(data.size()));
    data.resize(static_cast<std::size_t>(t->in.gcount()));
    compat::request(self, t->to, part_timeout, part_atom_v, t->next++, std::move(data))
        .then(
            [this, t] {
              ++t->answered;
              send_more(t);
            },
            [t](const caf::error& why) {
              if (!std::exchange(t->ended, true)) t->promise.deliver(why);
            });
  }

  file_sender_actor::pointer self;
  engine_context context;
  fs::path dir;
};

/// Parameters: {"dir": "where files go"}; default: the current directory.
struct file_receiver_engine {
  file_receiver_engine(file_receiver_actor::pointer, engine_context, const std::string& parameters)
      : dir(*text_parameter(parameters, "dir")) {}
  static expected<unit> check(const std::string& parameters) {
    HANSE_CHECK(text_parameter(parameters, "dir"));
    return ok();
  }

  file_receiver_actor::behavior_type make_behavior() {
    return {
        [this](begin_atom, const std::string& name, std::uint64_t size, std::uint64_t parts) {
          return begin(name, size, parts);
        },
        [this](part_atom, std::uint64_t index, const caf::byte_buffer& data) { return part(index, data); },
        [this](stat_atom) -> caf::result<std::string, std::string, std::uint64_t, std::uint64_t, bool> {
          if (path.empty()) return {std::string{}, std::string{}, written, next, false};
          const auto digest = app::hash_file(path);
          if (!digest) return to_caf(digest.error());
          return {path.string(), to_hex(digest->hash.view()), written, next, next == parts && written == size};
        },
    };
  }

  caf::result<void> begin(const std::string& name, std::uint64_t new_size, std::uint64_t new_parts) {
    auto plain = fs::path{name}.filename(); // the sender may not choose a directory
    if (plain.empty() || plain == "." || plain == ".." || new_size > file_size_max ||
        new_parts != (new_size + file_part_size - 1) / file_part_size)
      return to_caf(error{errc::bad_value, "not a file that this receiver takes"});
    std::error_code ignored;
    if (!dir.empty()) fs::create_directories(dir, ignored);
    path = dir / ("received-" + plain.string());
    out = std::ofstream{path, std::ios::binary | std::ios::trunc};
    if (!out) return to_caf(error{errc::io_error, "cannot write " + path.string()});
    size = new_size;
    parts = new_parts;
    next = written = 0;
    return {};
  }

  caf::result<void> part(std::uint64_t index, const caf::byte_buffer& data) {
    if (path.empty() || index != next || next >= parts || data.size() > file_part_size)
      return to_caf(error{errc::bad_value, "part " + std::to_string(index) + " came instead of part " +
                                               std::to_string(next) + " of " + std::to_string(parts)});
    out.write(reinterpret_cast<const char*>(data.data()), static_cast<std::streamsize>(data.size()));
    out.flush();
    if (!out) return to_caf(error{errc::io_error, "cannot write " + path.string()});
    ++next;
    written += data.size();
    return {};
  }

  fs::path dir, path;
  std::ofstream out;
  std::uint64_t size = 0, parts = 0, next = 0, written = 0;
};

/// Parameters: {"file": "where numbers go"}.
struct journal_engine {
  journal_engine(journal_actor::pointer, engine_context, const std::string& parameters)
      : file(*text_parameter(parameters, "file")) {}
  static expected<unit> check(const std::string& parameters) {
    HANSE_TRY(const auto file, text_parameter(parameters, "file"));
    if (file.empty()) return error{errc::bad_config, "a journal needs the parameter \"file\", a string"};
    return ok();
  }

  journal_actor::behavior_type make_behavior() {
    return {[this](append_atom, std::uint64_t number) -> caf::result<void> {
      const app::unique_fd fd{::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)};
      if (!fd) return to_caf(error{errc::io_error, "cannot open " + file});
      const auto line = std::to_string(number) + '\n';
      if (auto written = app::write_all(fd.get(), as_byte_view(line), file); !written) return to_caf(written.error());
      if (::fsync(fd.get()) != 0) return to_caf(error{errc::io_error, "cannot write " + file});
      return {};
    }};
  }

  std::string file;
};

} // namespace

void init_global_meta_objects() {
  caf::init_global_meta_objects<caf::id_block::hanse_engines>();
}

engine_registry builtin() {
  engine_registry r;
  (void)r.add<echo_actor, echo_engine>("echo");
  (void)r.add<calculator_actor, calculator_engine>("calculator");
  (void)r.add<caller_actor, caller_engine>("caller");
  (void)r.add<counter_actor, counter_engine>("counter");
  (void)r.add<file_sender_actor, file_sender_engine>("file_sender");
  (void)r.add<file_receiver_actor, file_receiver_engine>("file_receiver");
  (void)r.add<journal_actor, journal_engine>("journal");
  return r;
}

} // namespace hanse::engines
