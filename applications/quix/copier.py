"""Copies JSON records with Quix Streams, which commits every five seconds by default."""

import os

from quixstreams import Application


def main() -> None:
    app = Application(
        broker_address=os.environ["BOOTSTRAP"],
        consumer_group=os.environ["GROUP"],
        auto_offset_reset="earliest",
        processing_guarantee=os.environ["PROCESSING_GUARANTEE"],
        state_dir=os.environ["STATE"],
        # So that the producer forgets a group coordinator that is gone, and does not wait for it (librdkafka #5511).
        producer_extra_config={"metadata.max.age.ms": 2000, "topic.metadata.refresh.interval.ms": 1000},
    )
    source, target = app.topic(os.environ["SOURCE"]), app.topic(os.environ["TARGET"])
    app.dataframe(source).to_topic(target)
    app.run()


if __name__ == "__main__":
    main()
