package ringlock;

import java.util.function.Consumer;

/** Sends a request to one server after another, until one answers or the request is cancelled. */
final class RepeatedRequest {
  /** Prepares one attempt. */
  interface Attempt {
    Exchange at(Server server, long timeoutMillis);
  }

  private final Servers servers;
  private final EventLoop.Timer pause;
  private Servers.Rotation current;
  private Exchange exchange;

  RepeatedRequest(Client client) {
    servers = client.servers;
    pause = client.loop.timer();
  }

  /** Replaces any earlier request. The last callback sees each failure, and may cancel. */
  void start(Attempt attempt, Consumer<Reply> onReply, Consumer<RinglockException> onFailure) {
    cancel();
    current = servers.rotation();
    send(current, attempt, onReply, onFailure);
  }

  /** Returns the exchange of the latest attempt. */
  Exchange exchange() {
    return exchange;
  }

  /** Cancels the request. If its server has not answered yet, later requests avoid that server. */
  void abandon() {
    if (exchange != null && !exchange.isClosed()) {
      servers.leave(exchange.server);
    }
    cancel();
  }

  void cancel() {
    current = null;
    pause.cancel();
    if (exchange != null) {
      exchange.close();
    }
  }

  private void send(
      Servers.Rotation rotation,
      Attempt attempt,
      Consumer<Reply> onReply,
      Consumer<RinglockException> onFailure) {
    Server server = rotation.server();
    exchange = attempt.at(server, rotation.timeoutMillis());
    exchange.send(
        reply -> {
          rotation.onAnswer(server);
          onReply.accept(reply);
        },
        error -> {
          onFailure.accept(error);
          if (current == rotation) {
            pause.set(rotation.advance(error), () -> send(rotation, attempt, onReply, onFailure));
          } else if (error.is("unavailable")) {
            servers.leave(server);
          }
        });
  }
}
