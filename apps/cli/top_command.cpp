// hanse top: shows what nodes do, in a terminal, or once as text or JSON. It uses ANSI (ECMA-48) sequences, which all
// current terminals support.
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/watch/observer.hpp"
#include "hanse/cli/watch/top_screen.hpp"
#include "hanse/control/stop_signals.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/text/terminal_text.hpp"
#include "hanse/text/text_file.hpp"

#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>

namespace hanse::app {
namespace {

using nlohmann::json;
using std::chrono::milliseconds;

constexpr milliseconds redraw{1000};
constexpr milliseconds size_check{200}; // how soon a new size of the terminal is noticed

struct screen_size {
  std::size_t columns = 80, rows = 24;
  friend bool operator==(const screen_size&, const screen_size&) = default;
};

/// Draws on a whole terminal and reads single keys from it. Restores it at the end. Ctrl-C still sends a signal.
class terminal {
public:
  terminal() {
    ::tcgetattr(STDIN_FILENO, &before_);
    auto raw = before_;
    raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    raw.c_cc[VSUSP] = _POSIX_VDISABLE; // after Ctrl-Z, the shell would get the terminal in this mode
    raw.c_cc[VMIN] = 0;
    raw.c_cc[VTIME] = 0;
    ::tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    write("\033[?1049h\033[?25l\033[2J");
  }
  ~terminal() {
    write("\033[0m\033[?25h\033[?1049l");
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
  }
  terminal(const terminal&) = delete;
  terminal& operator=(const terminal&) = delete;

  screen_size size() const {
    winsize w{};
    if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) != 0 || w.ws_col == 0 || w.ws_row == 0) return {};
    return {w.ws_col, w.ws_row};
  }

  /// Writes everything in one piece, without clearing the screen first, to avoid flickering.
  void draw(const std::vector<screen_line>& lines) {
    const auto* alarm = style_of_stdout().colour ? "\033[31m" : "\033[1m";
    const std::map<line_kind, const char*> styles{{line_kind::plain, ""},
                                                  {line_kind::title, "\033[7m"},
                                                  {line_kind::heading, "\033[1m"},
                                                  {line_kind::alarm, alarm}};
    std::string text = "\033[H";
    for (std::size_t i = 0; i < std::min(lines.size(), size().rows); ++i)
      text += (i > 0 ? "\r\n" : "") + (styles.at(lines[i].kind) + lines[i].text) + "\033[0m\033[K";
    write(text + "\033[J");
  }

  /// Returns the next key, or nothing if `deadline` has come, `stop` is set, or the size has changed.
  std::optional<char> key(steady_time deadline, const stop_event& stop) const {
    const auto before = size();
    while (!stop.is_set() && size() == before) {
      const auto left = std::chrono::ceil<milliseconds>(deadline - steady_now());
      if (left.count() <= 0) return {};
      pollfd entries[2] = {{STDIN_FILENO, POLLIN, 0}, {stop.fd(), POLLIN, 0}};
      ::poll(entries, 2, static_cast<int>(std::min(left, size_check).count()));
      if (entries[0].revents == 0) continue;
      char c = 0;
      if (::read(STDIN_FILENO, &c, 1) == 1) return c;
      if ((entries[0].revents & (POLLHUP | POLLERR)) != 0) return 'q'; // the terminal was closed
    }
    return {};
  }

private:
  static void write(std::string_view text) { (void)write_all(STDOUT_FILENO, as_byte_view(text), "the terminal"); }

  termios before_{};
};

struct top_options {
  std::string cluster;
  double interval_s = 2; // links measure every second, so that this covers two measurements
  bool once = false;
};

void print_once(command_context& c, observer& nodes, const top_options& o, const stop_event& abort) {
  nodes.await_findings(&abort);
  auto view = nodes.look(answer_wait, &abort);
  if (abort.wait_until(steady_now() + milliseconds{static_cast<int>(1000 * o.interval_s)})) return;
  view = nodes.look(answer_wait, &abort);
  const auto& all = view.at("nodes");
  if (std::ranges::none_of(all, [](const json& n) { return n.at("ok") == true; })) {
    const auto& why = all.at(0).at("error");
    if (const auto code = errc_of(field(why, "code")); code == errc::permission_denied)
      return c.fail("watch", {code, field(why, "detail")});
    return c.fail("watch", no_node_at(field(all.at(0), "socket")));
  }
  c.print(view, [&] {
    const auto width = std::max<std::size_t>(style_of_stdout().width, 100);
    for (const auto& line : draw_top(with_distinct_names(view), width, 0)) c.out << line.text << '\n';
  });
}

void watch(observer& nodes, const stop_event& abort) {
  terminal screen;
  auto shown = top_section::all;
  constexpr const char* names[top_sections] = {"all", "nodes", "links", "domains", "topics", "drops", "findings"};
  while (!abort.is_set()) {
    const auto view = with_distinct_names(nodes.look(answer_wait, &abort));
    const auto next = steady_now() + redraw;
    while (!abort.is_set()) {
      const auto size = screen.size();
      const auto hint = std::string{"Tab: "} + names[static_cast<std::size_t>(shown)] + "  q: quit";
      screen.draw(draw_top(view, size.columns, size.rows, shown, hint));
      const auto key = screen.key(next, abort);
      if (key == 'q' || key == 'Q') return;
      if (key == '\t') shown = static_cast<top_section>((static_cast<std::size_t>(shown) + 1) % top_sections);
      if (!key && steady_now() >= next) break;
    }
  }
}

void show_top(command_context& c, const top_options& o) {
  auto sockets = sockets_to_watch(c.places(), o.cluster);
  if (!sockets) return c.fail("watch", sockets.error());
  interrupt_watch interrupts;
  observer nodes{*std::move(sockets)};
  const auto is_terminal = ::isatty(STDIN_FILENO) == 1 && style_of_stdout().live;
  if (o.once || c.json || !is_terminal) return print_once(c, nodes, o, interrupts.abort);
  watch(nodes, interrupts.abort);
}

} // namespace

void add_top_command(CLI::App& program, command_context& context) {
  auto [t, o] = add_command(program, context, "top",
                            "Watch nodes in the terminal: faults, links, rates, drops, domains, topics", show_top,
                            "On a terminal: Tab shows one section alone, q or Ctrl-C ends.\n\n"
                            "Example:\n  hanse top --socket a/data/control.sock --socket b/data/control.sock");
  t.add_option("--cluster", o.cluster, "A directory with a directory for each node, as `cluster run --keep` leaves it")
      ->type_name("DIR");
  t.add_flag("--once", o.once, "Print one snapshot and end; this is the default without a terminal");
  t.add_option("--interval", o.interval_s, "Seconds over which the rates of a snapshot are measured")
      ->capture_default_str()
      ->check(CLI::Range(0.2, 3600.0));
}

} // namespace hanse::app
