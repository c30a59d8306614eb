"""What the metrics of SeaweedFS must say after the requests of metrics-check."""

MASTER, VOLUME = "SeaweedFS_master_", "SeaweedFS_volumeServer_"


def conditions(files: int) -> list[str]:
    """Queries that have a result once `files` files with two replicas were written, read, deleted and vacuumed."""
    exact = {
        'SeaweedFS_build_info{commit!="",sizelimit!=""}': 4,
        "SeaweedFS_upload_error_total": 0,
        MASTER + "leader_changes": 1,
        MASTER + 'received_heartbeats{type="dataNode"}': 2,
        MASTER + 'volume_creation_total{result="failure"}': 0,
        MASTER + "broadcast_to_full": 0,
        VOLUME + 'replication_operations_total{operation="write",result="success"}': files,
        VOLUME + 'replication_operations_total{operation="delete",result="success"}': files,
        VOLUME + "replication_failures_total": 0,
        VOLUME + 'replication_seconds_count{operation="write"}': files,
        VOLUME + 'replication_targets_bucket{le="1"}': 2 * files,
        VOLUME + 'request_seconds_count{type="writeToLocalDisk"}': 2 * files,
        VOLUME + 'request_seconds_count{type="writeToReplicas"}': files,
        VOLUME + 'in_flight_requests{type=~"writeTo.*"}': 0,
        VOLUME + 'handler_total{type="errorGetNotFound"}': files,
        VOLUME + "file_read_failures": files,
        VOLUME + "file_read_invalid_needles": 0,
        VOLUME + 'read_only_volumes{type="isDiskSpaceLow"}': 0,
        VOLUME + 'vacuuming_compact_count{success="true"}': 2,
        VOLUME + 'vacuuming_commit_count{success="true"}': 2,
        VOLUME + "vacuuming_seconds_count": 4,
        VOLUME + "in_flight_download_size": 0,
        VOLUME + "concurrent_download_limit": 0,
        VOLUME + "scrub_volume_failures": 0,
    }
    positive = [
        MASTER + 'received_heartbeats{type="total"}', MASTER + 'volume_creation_total{result="success"}',
        MASTER + "pick_for_write_error", VOLUME + "concurrent_upload_limit"]
    return [f"sum({name}) == {value}" for name, value in exact.items()] + [f"sum({name}) > 0" for name in positive]
