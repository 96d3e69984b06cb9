import io.opentelemetry.api.baggage.propagation.W3CBaggagePropagator;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.TextMapGetter;
import io.opentelemetry.context.propagation.TextMapPropagator;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.PulsarClient;

/** URL INPUT OUTPUT: forwards the first message in a span of OpenTelemetry's SDK, and prints the ids of its parent and of itself. */
public class TracedService {
    public static void main(String[] args) throws Exception {
        var propagator = TextMapPropagator.composite(W3CTraceContextPropagator.getInstance(), W3CBaggagePropagator.getInstance());
        var properties = new TextMapGetter<Message<?>>() {
            public Iterable<String> keys(Message<?> message) { return message.getProperties().keySet(); }
            public String get(Message<?> message, String name) { return message.getProperty(name); }
        };
        var client = PulsarClient.builder().serviceUrl(args[0]).build();
        var input = client.newReader().topic(args[1]).startMessageId(MessageId.earliest).create().readNext();
        var parent = propagator.extract(Context.root(), input, properties);
        var span = SdkTracerProvider.builder().build().get("java").spanBuilder("forward").setParent(parent).startSpan();
        var output = client.newProducer().topic(args[2]).create().newMessage().value(input.getValue());
        propagator.inject(parent.with(span), output, (message, name, value) -> message.property(name, value));
        output.send();
        System.out.println(Span.fromContext(parent).getSpanContext().getSpanId() + " " + span.getSpanContext().getSpanId());
        System.exit(0);
    }
}
